/** Why a revision or its rollback has failed, as a screen shows it. */
import type { FleetUpdateFailure } from '@cluster/fleet-api'
import type { Cluster } from './cluster.ts'
import { capitalize, shortUnitName } from './text.ts'

export type ShownFailure = {
  readonly title: string
  readonly text: string
  /** The lines of the failed run that have the error. The store keeps them. */
  readonly log: readonly string[]
  /** The value of `failed` that makes the view `log` show all output of the run. Absent if the unit has not run. */
  readonly failed: string | undefined
}

/** @param of the number of the revision, or `rollback` for that of the newest one */
export function showFailure(cluster: Cluster, of: number | 'rollback', failure: FleetUpdateFailure): ShownFailure {
  const { unit, machine, reason, log = [], invocation } = failure
  const place = `${shortUnitName(unit)}${machine === undefined ? '' : ` on ${cluster.label(machine)}`}`
  return {
    title: `${of === 'rollback' ? 'The rollback failed too' : `Revision ${of} failed`}: ${place}`,
    text: cluster.withLabels(reason.kind === 'ready-timeout' ? capitalize(reason.message) : reason.message),
    log,
    failed: invocation === undefined ? undefined : String(of),
  }
}
