/** Drains machines: sets the cordons, and waits until every unit that fits elsewhere is ready there. */

import { type FleetBackup, type FleetErrorResponse, isFleetApiError } from '@cluster/fleet-api'
import { conflictAnswer, type OpsContext } from '../context.ts'
import { findActiveTransfer } from '../data/backups.ts'
import { followTransfer, type TransferEvent, type TransferOutcome } from '../data/transfer.ts'
import { createDrainCheck, type DrainResult, type DrainState } from '../effects/drain.ts'
import { type ClusterMirror, refreshMirror, toClusterMirror } from '../mirror/cluster-mirror.ts'
import { poll } from '../wait/poll.ts'
import { type FleetSnapshot, toFleetSnapshot } from './cluster-snapshot.ts'

/** The progress that `drain` yields. */
export type DrainEvent =
  /** The machine is marked for draining. It stays so until it is uncordoned, whatever happens to this operation. */
  | { readonly kind: 'cordoned'; readonly machineId: string }
  | ({ readonly kind: 'draining' } & DrainState)
  | TransferEvent
  | { readonly kind: 'transfer-ended'; readonly outcome: TransferOutcome }
  /** The unit stays with its data. `answer` is fleetd's reply, with its refusals. */
  | { readonly kind: 'transfer-refused'; readonly unit: string; readonly answer: FleetErrorResponse }

/** The options of `drain`. */
export type DrainOptions = {
  /** The cluster before the drain. */
  readonly snapshot: ClusterMirror
  /** How long to wait for the units to leave and to start. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** Instances that are unavailable already do not count against a budget, and the runs of jobs that leave are ended. Units still leave one at a time. */
  readonly isForced?: boolean | undefined
  /** Sticky units with `Backup=` move too, with their data. */
  readonly movesData?: boolean | undefined
  /** How long to wait for each move with data. That time does not count for `timeoutMs`. Absent: no limit. */
  readonly copyTimeoutMs?: number | undefined
}

/** The backup sets whose units are on these machines. */
const findBackupsOn = ({ homes, units }: FleetSnapshot, machineIds: readonly string[]): readonly FleetBackup[] =>
  homes.backups?.filter(({ unit }) => machineIds.includes(units.get(unit)?.machineId ?? '')) ?? []

/** The backup sets on some machines, by whether fleetd would begin to move them. */
export type DataMovePlan = {
  readonly movable: readonly FleetBackup[]
  readonly refused: readonly { readonly unit: string; readonly answer: FleetErrorResponse }[]
}

/** Asks fleetd which sets could leave these machines with their data. It changes nothing. @throws FleetApiError */
export async function planDataMoves(
  { fleet, signal }: OpsContext,
  snapshot: FleetSnapshot,
  machineIds: readonly string[],
): Promise<DataMovePlan> {
  const backups = findBackupsOn(snapshot, machineIds)
  const refused: DataMovePlan['refused'][number][] = []
  for (const { unit } of backups.filter((backup) => !isMoving(backup))) {
    await fleet.startTransfer(unit, { kind: 'move', isDryRun: true }, signal).catch((error: unknown) => {
      // A reader may preview a drain, but may not ask about a move.
      const isForbidden = isFleetApiError(error) && error.answer?.status === 403
      if (!isForbidden) refused.push({ unit, answer: conflictAnswer(error) })
    })
  }
  return { movable: backups.filter(({ unit }) => !refused.some((each) => each.unit === unit)), refused }
}

const isMoving = (backup: FleetBackup): boolean => findActiveTransfer(backup)?.kind === 'move'

/** The cluster as if these sets were not sticky, to predict where a drain with data takes them. */
export function withMovableData(cluster: ClusterMirror, backups: readonly FleetBackup[]): ClusterMirror {
  if (backups.length === 0) return cluster
  const { knownMachines, states, homes, steps } = cluster
  const names = new Set(backups.flatMap(({ units }) => units))
  const notSticky = { section: 'X-Fleet', name: 'Sticky', value: 'no' }
  const units = [...cluster.units.values()].map((unit) =>
    names.has(unit.name) ? { ...unit, options: [...unit.options, notSticky] } : unit,
  )
  return toClusterMirror(toFleetSnapshot(units, [...knownMachines.values()], states, homes, steps), cluster)
}

/** Drains the machines, and waits until each unit has stopped there, and is ready or has failed elsewhere. @throws FleetApiError */
export async function* drain(
  context: OpsContext,
  machineIds: readonly string[],
  options: DrainOptions,
): AsyncGenerator<DrainEvent, DrainResult> {
  const { fleet, signal } = context
  const { snapshot: before, timeoutMs, isForced, movesData } = options
  for (const machineId of machineIds) {
    await fleet.cordon({ machineId, drain: true, ...(isForced && { isForced }) }, signal)
    yield { kind: 'cordoned', machineId }
  }
  if (movesData) yield* moveData(context, findBackupsOn(before, machineIds), options)
  const check = createDrainCheck(before, machineIds, { isForced: isForced === true })
  const read = async (elapsedMs: number) => check(await refreshMirror(context, before), elapsedMs)
  let latest: DrainResult | undefined
  yield* poll<DrainEvent>(context, {
    async *attempt(elapsedMs) {
      latest = await read(elapsedMs())
      const { isOver, isBlocked, isCalledOff, isDone: _isDone, moved: _moved, ...progress } = latest
      if (!isOver) yield { kind: 'draining', ...progress }
      return isOver || isBlocked || isCalledOff
    },
    timeoutMs,
  })
  return latest ?? (await read(0))
}

/** Starts all moves before it waits for one, so that they go on without the caller. A repeated drain finds its own. */
async function* moveData(
  context: OpsContext,
  backups: readonly FleetBackup[],
  { isForced, copyTimeoutMs: timeoutMs }: DrainOptions,
): AsyncGenerator<DrainEvent, void> {
  const started: FleetBackup[] = []
  for (const backup of backups) {
    const { unit } = backup
    try {
      const reply = isMoving(backup)
        ? backup
        : await context.fleet.startTransfer(unit, { kind: 'move', isForced }, context.signal)
      if (reply !== 'no-such-unit') started.push(reply)
    } catch (error) {
      yield { kind: 'transfer-refused', unit, answer: conflictAnswer(error) }
    }
  }
  for (const backup of started)
    yield { kind: 'transfer-ended', outcome: yield* followTransfer(context, backup, { timeoutMs }) }
}
