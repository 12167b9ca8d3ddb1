/** How the units of a set fare on the machine that a transfer has brought them to, and the writes that take them back. Pure. */
import { isHealthyStatus, reasonMeanings, type UnitStatusKind, unitStatusOf } from '@cluster/fleet-api'
import { type BackupRecord, type BackupSet, isBackupUnit, type TrialObservation } from '@cluster/rollout'
import { readFleetSettings } from '@cluster/unit-file/internal'
import type { ClusterView, RegistryUnit } from '../../registry/cluster-view.ts'

const failedKinds: readonly UnitStatusKind[] = ['failed', 'restarting']
const startingKinds: readonly UnitStatusKind[] = ['starting', 'pulling', 'not-ready', 'not-loaded']

function judge(view: ClusterView, { name, options }: RegistryUnit, machine: string) {
  const state = view.states.get(name)?.get(machine)
  const status = unitStatusOf({ unit: { options, targetState: 'launched', currentState: 'launched' }, state })
  const { start, fetch, hasEnded, lastFailure } = state?.report ?? {}
  if (isHealthyStatus(status) && start?.status !== 'pending' && start?.status !== 'failed')
    return { kind: status.kind === 'running' ? 'running' : 'finished' } as const
  const lacksFiles = fetch?.reason !== undefined && reasonMeanings[fetch.reason.kind].status === 'failed'
  if (lacksFiles || start?.status === 'failed' || hasEnded === true || failedKinds.includes(status.kind)) {
    const reason = fetch?.reason ?? start?.reason ?? status.reason ?? lastFailure
    return { kind: 'failed', unit: name, text: reason?.text ?? 'it has exited' } as const
  }
  return { kind: isHealthyStatus(status) || startingKinds.includes(status.kind) ? 'starting' : 'waiting' } as const
}

const launchedUnits = (view: ClusterView, names: readonly string[]): readonly RegistryUnit[] =>
  names.flatMap((name) => view.units.get(name) ?? []).filter(({ targetState }) => targetState === 'launched')

/** The units that a new machine must run. One that has failed or finished at the home proves nothing about another machine. */
export const workingUnitsOf = (view: ClusterView, { units }: BackupSet, home: string): readonly string[] =>
  launchedUnits(view, units)
    .filter((unit) => !isBackupUnit(unit.name) && !['failed', 'finished'].includes(judge(view, unit, home).kind))
    .map(({ name }) => name)

export function observeTrial(view: ClusterView, names: readonly string[], machine: string): TrialObservation {
  const units = launchedUnits(view, names)
  const verdicts = units.map((unit) => judge(view, unit, machine))
  const settings = units.map(({ name, options }) => readFleetSettings(name, options))
  // A companion may crash until the database is up.
  const isStarting = verdicts.some(({ kind }) => kind === 'starting')
  return {
    isReady: verdicts.every(({ kind }) => kind === 'running' || kind === 'finished'),
    failure: isStarting ? undefined : verdicts.find((verdict) => verdict.kind === 'failed'),
    minReadyMs: Math.max(0, ...settings.map(({ minReadyMs }) => minReadyMs)),
    readyTimeoutMs: Math.max(0, ...settings.map(({ readyTimeoutMs }) => readyTimeoutMs)),
  }
}

/**
 * What takes a set back to its old home, besides the change of the home. The engine gives no unit to a machine that is
 * cordoned or drained, and takes none off a drained one, so the placements are written here.
 */
export function planReturn(view: ClusterView, { set, transfer }: BackupRecord) {
  const { phase, from = '', to = '', trialUnits = [] } = transfer ?? {}
  const units = phase === 'return' ? set.units.flatMap((name) => view.units.get(name) ?? []) : []
  const namesOf = (matches: (unit: RegistryUnit) => boolean) => units.filter(matches).map(({ name }) => name)
  const home = view.machines.get(from)
  const unplaced = namesOf(({ machine, targetState }) => machine === undefined && targetState !== 'inactive')
  return {
    /** A service that has ended does not run again after a move. */
    ended: namesOf(({ name, ended }) => trialUnits.includes(name) && ended?.machine === to),
    leaving: namesOf(({ machine }) => machine === to),
    unplaced,
    toPlace: home?.cordon === undefined ? [] : unplaced,
  }
}
