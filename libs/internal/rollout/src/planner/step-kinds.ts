/** What each kind of step does. The action of a step follows from the stored step, so any leader can finish it. */
import type { Step } from '../steps.ts'
import type { Placement, Run, UnitText } from './observation.ts'
import type { Round, Write } from './round.ts'

/** An instance in its step. `goal`: the text that the instance is being updated to, if any. */
export type StepInProgress = {
  readonly round: Round
  readonly instance: Placement & { readonly run: Run | undefined }
  readonly step: Step
  readonly goal: UnitText | undefined
}

type StepKind = {
  /** The field that tells a step from the next one of its kind. */
  readonly identifiedBy: 'hash' | 'order' | 'machine'
  /** Whether the step takes the unit's companions down. Otherwise it interrupts the units that systemd restarts with it. */
  readonly takesCompanions: boolean
  /** The write that carries out the step, if that write is still to be made. */
  readonly action: (inProgress: StepInProgress) => readonly Write[]
  /** Whether the step has yet to take effect in the registry. The phase of its instance cannot end it until then. */
  readonly isPending: (inProgress: StepInProgress) => boolean
  /** Whether a pending step is no longer wanted, or no longer possible. */
  readonly isAbandoned: (inProgress: StepInProgress) => boolean
  /** Whether the step has reached the agent, so that the run is no longer the one from before the step. */
  readonly isResult: (step: Step, instance: Placement, run: Run) => boolean
  /** Whether the step `next` may replace this one before it is over. */
  readonly givesWayTo: (next: Step, step: Step, instance: Placement) => boolean
}

const update: StepKind = {
  identifiedBy: 'hash',
  takesCompanions: false,
  action: ({ round, instance, step, goal }) =>
    instance.hash === step.hash || goal === undefined ? [] : [giveText(round, instance, goal)],
  isPending: ({ instance, step }) => instance.hash !== step.hash,
  isAbandoned: ({ step, goal }) => goal?.hash !== step.hash,
  isResult: (step, { hash }) => step.hash === hash,
  givesWayTo: (next, step) => next.kind === 'update' && next.hash !== step.hash,
}

const restart: StepKind = {
  identifiedBy: 'order',
  takesCompanions: false,
  action({ round, instance: { unit, machine, run }, step: { order = '', machine: orderedOn = '' } }) {
    if (machine !== orderedOn || run === undefined) return []
    const isGiven = [run.order, round.cluster.order(unit.name, machine)].some((given) => hasTakenOrder(given, order))
    return isGiven ? [] : [{ kind: 'restart', unit: unit.name, machine, order }]
  },
  isPending: () => false,
  isAbandoned: () => false,
  isResult: ({ machine: orderedOn, order = '' }, { machine }, run) =>
    orderedOn !== machine || hasTakenOrder(run.order, order),
  givesWayTo: ({ kind }) => kind === 'update' || kind === 'move',
}

/** The engine carries out a move. `avoid` marks the move of a recovery, whose unit may have ended on its old machine. */
const move: StepKind = {
  identifiedBy: 'machine',
  takesCompanions: true,
  action({ instance: { unit, machine }, step }) {
    const hasArrived = machine !== undefined && machine !== step.machine
    const hasOldEnd = step.avoid !== undefined && unit.ended?.machine === step.machine
    return hasArrived && hasOldEnd ? [{ kind: 'forget-end', unit: unit.name }] : []
  },
  isPending: ({ instance, step }) => instance.machine === step.machine,
  isAbandoned: ({ round, step }) => cannotMove(round, step),
  isResult(step, { unit, machine }, run) {
    // After a recovery, the new machine first reports the end of the run on the old one.
    const hasTried = run.invocation !== undefined || run.status === 'skipped'
    const isInheritedEnd = step.avoid !== undefined && (unit.ended?.machine === step.machine || !hasTried)
    return step.machine !== machine && !isInheritedEnd
  },
  givesWayTo: (next, step, { machine }) => next.kind === 'update' && machine !== step.machine,
}

/** The leader's loop for backups carries out a transfer, and a backup its own pause. The step only holds its share of the budget. */
const transfer: StepKind = {
  identifiedBy: 'order',
  takesCompanions: true,
  action: () => [],
  isPending: ({ round: { cluster }, step: { unit, order } }) =>
    [cluster.transfer(unit)?.id, cluster.backupPause(unit)].includes(order),
  isAbandoned: () => false,
  isResult: () => true,
  givesWayTo: () => false,
}

export const stepKinds: Readonly<Record<Step['kind'], StepKind>> = { update, restart, move, transfer }

/** Whether a move is impossible for good, and not only because machines have not registered again yet. */
export const cannotMove = ({ cluster }: Round, { unit, to, avoid }: Pick<Step, 'unit' | 'to' | 'avoid'>): boolean =>
  !cluster.canMove(unit, { to, avoid }) && !cluster.isAnyMachineMissing()

/** Whether the newest order of a unit is this order or a later one. IDs rise with each order. */
export const hasTakenOrder = (newest: string | undefined, order: string | undefined): boolean =>
  order !== undefined && (newest ?? '') >= order

/** The write that gives one instance a text. */
export function giveText({ cluster }: Round, { unit, place, machine }: Placement, after: UnitText): Write {
  if (place !== 'global') return { kind: 'text', unit: unit.name, before: unit.hash, after }
  const before = cluster.machineTexts(unit.name).get(machine)
  return { kind: 'machine-text', unit: unit.name, machine, before, after: after.hash === unit.hash ? undefined : after }
}
