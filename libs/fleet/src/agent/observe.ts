/** What has happened to the units since the agent last asked systemd? */
import type { Random } from '@cluster/prelude'
import type { UnitRuntime } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import { backOffAfterFailure } from './back-off.ts'
import type { Checkpoint } from './checkpoint.ts'
import { type MachineBoot, staysEnded } from './ended-runs.ts'
import { adoptedProgress, mayBelongHere } from './target.ts'
import { wasRefused } from './unit-dependencies.ts'
import type { UnitRecord, UnitRecords } from './unit-record.ts'

export type ObserveInput = {
  readonly runtimes: ReadonlyMap<string, UnitRuntime>
  readonly view: ClusterView
  readonly here: MachineBoot
  /** Of an earlier life of this daemon. */
  readonly remembered: Checkpoint
  readonly nowMs: number
  readonly random: Random
}

/**
 * Units of an earlier life are adopted, units that vanished behind our back are forgotten, starts have come to their end.
 * Returns whether a failure is over.
 */
export function observeUnits(records: UnitRecords, input: ObserveInput): boolean {
  const { runtimes, view, here, remembered, nowMs, random } = input
  for (const [name, runtime] of runtimes) {
    const record = records.of(name)
    record.progress ??= adoptedProgress(name, runtime, remembered, staysEnded(view.units.get(name), here))
    if (!record.hasStartJob || runtime.job?.result === 'running') continue
    record.hasStartJob = false
    if (wasRefused(name, runtime)) noteRefusal(record, targetKeyOf(view, name), nowMs, random)
    else {
      record.wait = undefined
      record.refusal = undefined
    }
  }
  let isOver = false
  for (const record of records.all()) {
    const { name } = record
    const runtime = runtimes.get(name)
    record.invocation = runtime?.invocationId
    if (runtime === undefined) {
      record.progress = undefined
      record.startId = undefined
      record.hasStartJob = false
      if (!view.orders.has(name)) record.order = undefined
      if (!view.units.has(name)) record.wait = undefined
    }
    if (!view.units.has(name)) record.refusal = undefined
    if (record.failure === undefined || standsStill(record, runtime, view, here)) continue
    record.failure = undefined
    isOver = true
  }
  records.tidy()
  return isOver
}

/** Whether the failure of a unit is still what there is to say of it. */
function standsStill(
  { name, failure, invocation }: UnitRecord,
  runtime: UnitRuntime | undefined,
  view: ClusterView,
  { machine }: MachineBoot,
): boolean {
  if (failure?.wish !== targetKeyOf(view, name) || failure.invocation !== invocation) return false
  if (runtime === undefined) return mayBelongHere(view.units.get(name), machine)
  return failure.reason.kind !== 'name-taken' || runtime.takenBy !== undefined
}

/** systemd does not start the unit. Returns the time until the next try. */
export function noteRefusal(record: UnitRecord, wish: string, nowMs: number, random: Random): number {
  if (record.refusal?.wish !== wish) record.refusal = { wish, sinceMs: nowMs }
  record.wait = backOffAfterFailure(record.wait, wish, nowMs, random)
  return record.wait.untilMs - nowMs
}

/** What is wanted of a unit: after a change nothing has to wait. */
export function targetKeyOf({ units }: ClusterView, unit: string): string {
  const { hash, targetState } = units.get(unit) ?? {}
  return `${hash} ${targetState}`
}
