/** The steps that operators ask for: by a request to move or restart a unit, and by draining a machine. */

import { leavesByStep } from '@cluster/scheduler/internal'
import { isUpdating } from '../application.ts'
import type { StepCause } from '../facts/cause.ts'
import { groupOf, rebalanceCause, type Step, type StepRequest } from '../steps.ts'
import type { Candidate } from './admission.ts'
import type { Instance } from './instances.ts'
import { applicationOf, isRegistered, type StoredUnit, stepsOf } from './observation.ts'
import type { Round, Write } from './round.ts'
import { cannotMove } from './step-kinds.ts'

/** A step that restarts an instance where it is. */
export const restartStep = (
  { cluster }: Round,
  { unit, machine }: Instance,
  cause: StepCause,
  order = cluster.nextOrder(unit.name),
): Step => ({
  kind: 'restart',
  unit: unit.name,
  machine,
  order,
  cause,
})

/** Whether no machine can run a unit, and not only because machines have not registered again yet. */
export const fitsNowhere = ({ cluster }: Round, unit: StoredUnit): boolean =>
  !cluster.isAnyMachineMissing() && !cluster.canPlace(unit.name, unit)

/** A move for each oneshot or instance with a budget that should leave its machine and fits elsewhere. Others do not wait for a step. */
export function leaveCandidates({ cluster }: Round, instances: readonly Instance[]): readonly Candidate[] {
  return instances.flatMap((instance) => {
    const { unit, place, machine, settings, step } = instance
    if (place !== 'scheduled') return []
    if (settings.maxUnavailable === undefined && !leavesByStep(unit)) return []
    const { status, isDrainForced, drainCause = 'drain' } = cluster.machine(machine)
    if (!isRegistered(status) || step?.kind === 'move') return []
    const cause = status === 'draining' ? { kind: drainCause, machine } : cluster.reasonToLeave(unit.name, machine)
    if (cause === undefined || !cluster.canMove(unit.name, {})) return []
    return [{ instance, step: { kind: 'move', unit: unit.name, machine, cause }, isForced: isDrainForced }]
  })
}

/** A step for each instance whose move with data or restore is about to stop it. */
export const transferCandidates = ({ cluster }: Round, instances: readonly Instance[]): readonly Candidate[] =>
  instances.flatMap((instance) => {
    const { unit, machine } = instance
    const transfer = cluster.transfer(unit.name)
    if (transfer?.phase !== 'admission') return []
    const { id: order, kind, to, isForced } = transfer
    return { instance, step: { kind: 'transfer', unit: unit.name, machine, to, order, cause: { kind } }, isForced }
  })

/** A step for each instance whose backup asks to stop it. */
export const pauseCandidates = ({ cluster }: Round, instances: readonly Instance[]): readonly Candidate[] =>
  instances.flatMap((instance) => {
    const { unit, machine } = instance
    const order = cluster.backupPause(unit.name)
    if (order === undefined) return []
    const step = { kind: 'transfer', unit: unit.name, machine, to: machine, order, cause: { kind: 'backup' } } as const
    return { instance, step }
  })

/** The moves that a group's requests ask for, and the deletion of each request that is fulfilled or impossible. */
export function planMoveRequests(round: Round, group: string, instances: readonly Instance[]) {
  const candidates: Candidate[] = []
  const writes: Write[] = []
  for (const unit of round.cluster.unitsOf(group)) {
    const before = round.cluster.request(unit)
    if (before?.kind !== 'move') continue
    const { kind, to, isForced, cause = kind } = before
    const instance = instances.find((each) => each.unit.name === unit)
    // Whether a move fits is known only when the moves before it have made room.
    if (isQueued(round, before)) continue
    if (instance === undefined || !isOpen(round, before, instance))
      writes.push({ kind: 'request', unit, before, after: undefined })
    else if (round.cluster.canMove(unit, { to }))
      candidates.push({
        instance,
        step: { kind, unit, machine: instance.machine, to, cause: { kind: cause } },
        isForced,
      })
  }
  return { candidates, writes }
}

/** Whether the previous move of a rebalance is still to come, or under way. */
function isQueued({ cluster }: Round, { after }: StepRequest): boolean {
  if (after === undefined) return false
  const steps = stepsOf(cluster, groupOf(after))
  return (
    cluster.request(after)?.cause === rebalanceCause ||
    steps.some(({ unit, cause }) => unit === after && cause.kind === rebalanceCause)
  )
}

/** Whether an update, or the run of a oneshot, has begun since a rebalance was planned. */
const isBusy = ({ cluster }: Round, unit: string, machine: string): boolean =>
  [unit, ...cluster.companionsOf(unit)].some(
    (name) => isUpdating(applicationOf(cluster, name)?.state) || cluster.jobRunSinceMs(name, machine) !== undefined,
  )

function isOpen(round: Round, request: StepRequest, { unit, place, machine, step }: Instance): boolean {
  if (place !== 'scheduled') return false
  const { machine: from = machine, to } = request
  const hasMoved = machine !== from || machine === to
  if (hasMoved) return false
  if (request.cause === rebalanceCause && isBusy(round, unit.name, machine)) return false
  const isWritten = step?.kind === 'move' && (request.machine === undefined || step.machine === machine)
  return !isWritten && !cannotMove(round, { unit: unit.name, to })
}
