/** Counts the instances of a group that use up its budget. Steps and reboots spend from the same count. */
import type { Blocker } from '../facts/wait.ts'
import type { Step } from '../steps.ts'
import { asBlocker, type Instance, isStopped } from './instances.ts'
import type { Round } from './round.ts'

/** The instances of one group that count, and those that are away: in a step, not ready, or without a machine. */
export type Ledger = {
  readonly instances: ReadonlyMap<string, Instance>
  readonly away: Set<string>
  readonly inStep: Set<string>
  /** The instances in a restart loop, which may be up at this moment. */
  readonly restarting: readonly string[]
  /** The size of the group, for a percentage. */
  readonly size: number
  readonly passedSpares: number
}

/** The possible keys of the instances that a step interrupts: each unit may be scheduled or global. */
export const keysOf = ({ unit, machine, interrupts = [] }: Step): readonly string[] =>
  [unit, ...interrupts].flatMap((name) => [name, `${name}/${machine}`])

/**
 * Counts the instances of a group that are away.
 * @param surplus instances among `all` that count when they are away, because they may stand in for another, but add no budget
 */
export function openLedger(
  all: readonly Instance[],
  interrupted: ReadonlySet<string>,
  passedSpares: number,
  surplus: readonly string[] = [],
): Ledger {
  const counted = all.filter((instance) => !isStopped(instance))
  const instances = new Map(counted.map((instance) => [instance.key, instance]))
  const ledger: Ledger = {
    instances,
    away: new Set(),
    inStep: new Set(),
    restarting: counted.filter(({ run }) => run?.isRestarting).map(({ key }) => key),
    size: instances.size - surplus.filter((unit) => instances.has(unit)).length,
    passedSpares,
  }
  for (const instance of counted) {
    if (interrupted.has(instance.key) || instance.isRebooting) takeAway(ledger, instance)
    else if (!staysAvailable(instance)) ledger.away.add(instance.key)
  }
  return ledger
}

/** An instance whose restart is still to come is as good as down, unless its agent cannot prepare that restart. */
const staysAvailable = ({ availability, isCurrent, isStuck }: Instance): boolean =>
  availability === 'ready' && (isCurrent || isStuck)

/** Counts an instance as interrupted. */
export function takeAway({ instances, away, inStep }: Ledger, { key, availability }: Instance): void {
  if (!instances.has(key)) return
  away.add(key)
  // A step on a lost machine may never end, and must not hold up `--force`.
  if (availability !== 'lost') inStep.add(key)
}

/** The instance of a scheduled unit, or that of a global unit on this machine. */
export const instancesOn = ({ instances }: Ledger, unit: string, machine: string | undefined): readonly Instance[] =>
  [instances.get(unit), instances.get(`${unit}/${machine}`)].filter((instance) => instance !== undefined)

/** Why an instance of a ledger is away; `undefined` if the ledger has no such instance. */
export function blockerIn(round: Round, { instances, inStep }: Ledger, key: string): Blocker | undefined {
  const instance = instances.get(key)
  if (instance === undefined) return undefined
  const blocker = asBlocker(round, instance)
  return inStep.has(key) && !instance.isRebooting ? { ...blocker, state: 'in-step' } : blocker
}
