/**
 * The instances above a group's count. While steps wait, `MaxSurge=` of them are spares: they try the text first, and stand
 * in for instances. The others are removed when the group can do without them, which is also how `scale` goes down.
 */

import { parseFleetName } from '@cluster/unit-file/internal'
import type { StepWait } from '../facts/wait.ts'
import { instanceName } from '../revision-instances.ts'
import { asBlocker, type Instance, isDown, waitForInstance } from './instances.ts'
import type { UnitText } from './observation.ts'
import type { GroupSpec } from './parsed-revision.ts'
import type { Round, Write } from './round.ts'
import { settingsOf } from './unit-text.ts'

type SparesInput = {
  readonly application: string
  readonly group: string
  readonly instances: readonly Instance[]
  /** The names of all instances, also of those that do not exist yet. */
  readonly instanceNames: ReadonlySet<string>
  readonly surplus: readonly Instance[]
  /** The text of a spare. Absent if the group has no numbered instances. */
  readonly text: UnitText | undefined
  /** The templates of which a spare has an instance beside it. */
  readonly tied: readonly GroupSpec[]
  /** The instances that must stay even if they are no spares. */
  readonly retained: readonly Instance[]
}

export type SpareNeed = {
  /** An instance that serves waits for a step. */
  readonly doStepsWait: boolean
  /** An instance is in a step, or waits for one. */
  readonly areStepsUnderWay: boolean
  readonly isInstanceInStep: boolean
}

export type SparesPlan = {
  readonly spares: readonly Instance[]
  readonly writes: readonly Write[]
  /** Set while steps must wait for a spare. */
  readonly spareWait?: StepWait | undefined
  /** Set while instances must wait for their removal. */
  readonly removalWait?: StepWait | undefined
}

/** The writes that create a unit of an application. The owner comes first, so that no unit is ever without it. */
export const createUnit = (
  { cluster }: Round,
  application: string,
  unit: string,
  text: UnitText,
  targetState: 'inactive' | 'loaded' | 'launched',
): readonly Write[] => [
  ...(cluster.owner(unit) === application
    ? []
    : [{ kind: 'owner', unit, before: cluster.owner(unit), after: application } as const]),
  { kind: 'create', unit, text, targetState },
]

/** Chooses the spares among the instances above the count, creates the missing ones, and removes what is not needed. */
export function planSpares(round: Round, input: SparesInput, need: SpareNeed): SparesPlan {
  const { doStepsWait, areStepsUnderWay, isInstanceInStep } = need
  const { cluster } = round
  const { instances, surplus, text } = input
  const count = text !== undefined && (doStepsWait || areStepsUnderWay) ? settingsOf(text).maxSurge : 0
  if (count === 0 && surplus.length === 0) return { spares: [], writes: [] }
  const isSure = !cluster.isAnyMachineMissing()
  const isStranded = ({ unit, availability }: Instance): boolean =>
    isSure && (availability === 'unplaced' || availability === 'lost') && !cluster.canPlace(unit.name, unit)
  const isUsable = (instance: Instance): boolean =>
    instance.hash === text?.hash &&
    // Another spare would be skipped too.
    (instance.availability !== 'stopped' || instance.run?.status === 'skipped') &&
    !isStranded(instance) &&
    !isDraining(round, instance)
  const spares = surplus.filter(isUsable).slice(0, count)

  // An instance that fits nowhere gets the machine of one above the count.
  const isInstanceStranded = instances.some(isStranded)
  const yielding = isInstanceStranded
    ? surplus.findLast((each) => each.machine !== undefined && each.availability !== 'lost')
    : undefined
  if (yielding !== undefined)
    return { spares: [], writes: [destroy(yielding)], spareWait: { kind: 'spare-yields', unit: yielding.unit.name } }

  const needed = instances.find(({ availability, hasPassed }) => availability !== 'stopped' && !hasPassed)
  const doAllServe = needed === undefined && !isInstanceInStep && [...input.instanceNames].every(cluster.unit)
  const isComplete = doAllServe && !areStepsUnderWay
  const unwanted = surplus.filter((instance) => !spares.includes(instance) && !input.retained.includes(instance))
  const removed = unwanted.filter((instance) => isComplete || isDown(instance) || instance.availability === 'lost')
  // An instance with another text cannot become a spare, and may take the only room for one. It goes between two steps.
  // The new spare does not wait for that, because `heldCompanions` may keep the instance.
  const superseded =
    doAllServe && text !== undefined
      ? unwanted.filter((each) => each.hash !== text.hash && !removed.includes(each))
      : []
  const removalWait = needed && removed.length < unwanted.length ? waitForInstance(round, needed) : undefined
  const completions = spares.flatMap(({ unit }) => createCompanions(round, input, unit.name))
  const plan = { spares, writes: [...[...removed, ...superseded].map(destroy), ...completions], removalWait }

  // A failing spare fails an update. Other steps go on without it.
  const pending = spares.find(
    ({ availability, hasPassed, failing }) => availability !== 'stopped' && !hasPassed && failing === undefined,
  )
  const spareWait: StepWait | undefined = pending && { kind: 'spare', blocker: asBlocker(round, pending) }
  if (text === undefined || !doStepsWait || spares.length >= count || isInstanceStranded) return { ...plan, spareWait }
  // One change at a time: the next round sees which names and machines are free.
  if (removed.length > 0 || spares.some(({ machine }) => machine === undefined))
    return { ...plan, spareWait: spareWait ?? { kind: 'spare-starting' } }
  const name = freeInstanceName(round, input)
  if (!cluster.canPlace(name, text, missingCompanions(round, input, name)))
    return { ...plan, spareWait: spareWait ?? (isSure ? undefined : { kind: 'machines-missing' }) }
  return {
    ...plan,
    writes: [
      ...superseded.map(destroy),
      ...createCompanions(round, input, name),
      ...createUnit(round, input.application, name, text, 'launched'),
    ],
    spareWait: { kind: 'spare-starting', unit: name },
  }
}

/** The instance of another template that has the same number as `unit`. */
export const counterpart = (unit: string, template: string): string =>
  instanceName(template, parseFleetName(unit)?.instance ?? '')

const missingCompanions = ({ cluster }: Round, { tied }: SparesInput, spare: string) =>
  tied
    .map((spec) => ({ ...spec, name: counterpart(spare, spec.name) }))
    .filter(({ name }) => cluster.unit(name) === undefined)

const createCompanions = (round: Round, input: SparesInput, spare: string): readonly Write[] =>
  missingCompanions(round, input, spare).flatMap(({ name, text, targetState }) =>
    createUnit(round, input.application, name, text, targetState),
  )

/** What the plan of one group says about its instances above the count. */
export type SurplusPlan = {
  readonly tied: readonly string[]
  readonly surplus: readonly Instance[]
  readonly spares: readonly Instance[]
  readonly writes: readonly Write[]
}

/**
 * The instances that stay although their own group would remove them: those beside a spare of a tied template, and
 * working ones beside a working instance that its group keeps.
 */
export function heldCompanions(plans: readonly SurplusPlan[]): ReadonlySet<string> {
  const removed = new Set(
    plans.flatMap(({ writes }) => writes.flatMap((write) => (write.kind === 'destroy' ? write.unit : []))),
  )
  const working = new Set(
    plans.flatMap(({ surplus }) =>
      surplus.filter(({ availability }) => availability === 'ready').map(({ unit }) => unit.name),
    ),
  )
  return new Set(
    plans.flatMap(({ tied, surplus, spares }) => {
      const beside = ({ unit }: Instance) => tied.map((template) => counterpart(unit.name, template))
      const kept = surplus.filter(({ unit }) => working.has(unit.name) && !removed.has(unit.name))
      return [...spares.flatMap(beside), ...kept.flatMap(beside).filter((unit) => working.has(unit))]
    }),
  )
}

const destroy = ({ unit }: Instance): Write => ({ kind: 'destroy', unit: unit.name, before: unit.hash })

const isDraining = ({ cluster }: Round, { machine }: Instance): boolean =>
  machine !== undefined && cluster.machine(machine).status === 'draining'

/** The lowest number that is free. A name that a machine still reports is not, because that state would mislead. */
function freeInstanceName({ cluster }: Round, { group, instanceNames, tied }: SparesInput): string {
  const isFree = (unit: string): boolean => cluster.unit(unit) === undefined && !cluster.isLoaded(unit)
  for (let number = 1; ; number++) {
    const name = instanceName(group, number)
    if (!instanceNames.has(name) && isFree(name) && tied.every((spec) => isFree(instanceName(spec.name, number))))
      return name
  }
}
