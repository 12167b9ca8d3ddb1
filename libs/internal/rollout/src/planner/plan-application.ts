/**
 * Plans an application in stages. There is no cursor: each call compares the revisions with the cluster, and the first
 * stage that has something to write ends the call. A later stage therefore finds the writes of all earlier ones stored.
 */
import type { Application, UpdateFailure } from '../application.ts'
import { homeUnitOf } from '../renames.ts'
import type { Revision } from '../revision.ts'
import { groupOf } from '../steps.ts'
import { type ApplicationContext, type GroupSpecs, groupSpecs, readContext } from './application-context.ts'
import { beginUpdate, failUpdate, finishUpdate } from './application-record.ts'
import { addCrashes } from './crashes.ts'
import { type GroupProgress, namesOf, observeGroup } from './group-progress.ts'
import { assertApplicationGuarantees } from './guarantees.ts'
import { deferForJobs, type Handshake } from './handshake.ts'
import { storedUnits } from './observation.ts'
import { planGroup } from './plan-group.ts'
import { planProbation, planResumption } from './probation.ts'
import { planRemoval } from './removal.ts'
import { type Decision, merge, only, type Round, type Write } from './round.ts'
import { claimUnit, heldCompanions } from './spares.ts'
import { companionSpec, prepareGroup, updateGroup } from './update-group.ts'
import { orderUpdate, type UpdateOrder } from './update-order.ts'

type RevisionOf = (sha256: string) => Revision | undefined

/**
 * The next writes for an application and all its groups.
 *
 * @param revisionOf the content of a revision by its SHA-256. While a revision that is in use is missing, the update
 *   waits, and only drains, requests and recoveries go on.
 * @throws InvariantError if the writes would break a guarantee of the README. The caller goes on with other applications.
 */
export function planApplication(round: Round, name: string, revisionOf: RevisionOf): Decision {
  const application = round.cluster.application(name)
  if (application === undefined) return only([])
  const decision = planStages(round, name, application, revisionOf)
  assertApplicationGuarantees(round, name, application, decision.writes)
  return decision
}

function planStages(round: Round, name: string, application: Application, revisionOf: RevisionOf): Decision {
  const owned = [...round.cluster.groupsOf(name)].sort()
  if (application.state === 'destroying') return destroy(round, name, application, owned)
  const context = readContext(name, application, revisionOf)
  if (context === undefined) return planWithoutRevision(round, owned)
  let decision = only([])
  for (const stage of stagesOf(round, context, owned)) {
    decision = merge(round, [decision, stage])
    if (decision.writes.length > 0) break
  }
  return decision
}

/** The stages in their order. A stage runs only if the earlier stages have nothing to write. */
function* stagesOf(round: Round, context: ApplicationContext, owned: readonly string[]): Iterable<Decision> {
  const { groups, foreign, leaving } = observe(round, context, owned)
  yield only(claim(round, context, groups, foreign))
  yield judge(round, context, groups)

  const order = orderUpdate(round, context, groups, leaving)
  yield only(unloadPredecessor(round, context, order))
  const preparation = prepare(round, context, order)
  yield only(preparation.writes)

  const steps = step(round, context, order, preparation.handshakes)
  yield steps
  yield only(finish(round, context, order, steps.started))
}

const changeRecord = (
  { name, application }: Pick<ApplicationContext, 'name' | 'application'>,
  after: Application | undefined,
): readonly Write[] => [{ kind: 'application', name, before: application, after }]

const planWithoutRevision = (round: Round, groups: readonly string[]): Decision =>
  merge(
    round,
    groups.map((group) => planGroup(round, group)),
  )

/** Removes the groups of an application, and then its record. */
function destroy(round: Round, name: string, application: Application, owned: readonly string[]): Decision {
  if (owned.length === 0) return only(changeRecord({ name, application }, undefined))
  return merge(round, [planWithoutRevision(round, owned), only(planRemoval(round, name, owned))])
}

/**
 * Stage 1: compares the groups with the revisions. `foreign`: why each group that belongs to another application is left
 * alone. `leaving`: the groups that the application owns, and is not to have.
 */
function observe(round: Round, context: ApplicationContext, owned: readonly string[]) {
  // The engine may place a unit as soon as it is created, so the higher priorities come first. The home unit comes before
  // all, so that the engine knows its home when it places the unit that it follows.
  const priorityOf = ({ name, goal }: GroupSpecs): number =>
    name === homeUnitOf(context.name) ? Number.POSITIVE_INFINITY : (goal?.priority ?? 0)
  const specs = groupSpecs(round, context).toSorted((one, other) => priorityOf(other) - priorityOf(one))
  const foreign = specs.flatMap((group) => foreignUnit(round, context.name, group))
  const taken = new Set(foreign.map(({ unit }) => groupOf(unit)))
  return {
    groups: specs.filter(({ name }) => !taken.has(name)).map((group) => observeGroup(round, context, group)),
    foreign,
    leaving: owned.filter((group) => !specs.some(({ name }) => name === group)),
  }
}

/** Stage 2: notes what a new update finds, and makes the application the owner of its names. */
function claim(
  round: Round,
  context: ApplicationContext,
  groups: readonly GroupProgress[],
  [taken]: readonly UpdateFailure[],
): readonly Write[] {
  if (taken !== undefined && context.isRolling) return changeRecord(context, failUpdate(round, context, taken))
  if (context.application.unitsToStart === undefined) return changeRecord(context, beginUpdate(round, context, groups))
  return groups.flatMap((group) => claimUnits(round, context.name, group))
}

/** Stage 3: fails the update, counts its crashes, resumes it, or decides on its probation. */
function judge(round: Round, context: ApplicationContext, groups: readonly GroupProgress[]): Decision {
  const { application } = context
  const seen = groups.flatMap(({ crashes }) => crashes)
  const counted = addCrashes(application, seen)
  const failure = [...groups, counted].find((each) => each?.failure !== undefined)?.failure
  if (failure !== undefined) return only(changeRecord(context, failUpdate(round, context, failure)))
  if (counted !== undefined) return only(changeRecord(context, counted.application))
  const { after, wakeAtMs } =
    application.state === 'halted' ? planResumption(round, context, groups) : planProbation(round, application, groups)
  return { writes: after === undefined ? [] : changeRecord(context, after), wakeAtMs }
}

/** Stage 4 begins with the units whose successors wait for them, one in each round. */
const unloadPredecessor = (round: Round, { application }: ApplicationContext, { unloads }: UpdateOrder) =>
  deferForJobs(round, unloads, application.isForced).writes.slice(0, 1)

/**
 * Stage 4: makes the writes that need no step. These writes change which instances count, so budgets are spent only
 * afterwards. `handshakes`: by group, what these writes wait for.
 */
function prepare(round: Round, context: ApplicationContext, { groups }: UpdateOrder) {
  const handshakes = new Map<string, Handshake>()
  const writes = groups.flatMap((group) => {
    const { writes, ...handshake } = prepareGroup(round, context, group)
    handshakes.set(group.name, handshake)
    return writes
  })
  return { writes, handshakes }
}

/** Stage 5: plans the steps and spares of each group, and removes the groups that leave. `started`: see `updateGroup`. */
function step(
  round: Round,
  context: ApplicationContext,
  order: UpdateOrder,
  handshakes: ReadonlyMap<string, Handshake>,
): Decision & { readonly started: ReadonlySet<string> } {
  const { groups, leaving, unloads, isRemovalDue, crashWait } = order
  const named = (group: string) => groups.filter(({ name }) => name === group)
  const updates = groups.map((group) =>
    updateGroup(round, context, group, {
      isRemovalDue,
      crashWait,
      handshake: handshakes.get(group.name),
      surplusOf: (other) => named(other)[0]?.surplus.map(({ unit }) => unit.name),
      companionSpecOf: (other) => named(other).flatMap(companionSpec),
    }),
  )
  const held = heldCompanions(updates)
  const isDue = (write: Write): boolean => write.kind !== 'destroy' || !held.has(write.unit)
  const due = isRemovalDue ? planRemoval(round, context.name, leaving) : unloads
  const removals = leaving.map((group) => {
    const writes = due.filter(({ unit }) => groupOf(unit) === group)
    return { group, ...deferForJobs(round, writes, context.application.isForced) }
  })
  const decision = merge(round, [
    ...updates.map(({ writes, wakeAtMs }) => ({ writes: writes.filter(isDue), wakeAtMs })),
    ...removals.map(({ group, ...handshake }) => planGroup(round, group, handshake)),
    { writes: removals.flatMap(({ writes }) => writes), wakeAtMs: order.wakeAtMs },
  ])
  return { ...decision, started: new Set(updates.flatMap(({ started }) => started)) }
}

/**
 * Stage 6: ends or pauses the update. The state changes only when the store shows everything that the new state claims.
 */
function finish(
  round: Round,
  context: ApplicationContext,
  { groups, leaving, isRemovalDue, crashWait }: UpdateOrder,
  started: ReadonlySet<string>,
): readonly Write[] {
  const { application } = context
  const unitsToStart = application.unitsToStart?.filter((unit) => !started.has(unit))
  if (started.size > 0) return changeRecord(context, { ...application, unitsToStart })
  const isRemovalOver = isRemovalDue && leaving.length === 0
  const isSettled = groups.every(({ waitsFor }) => waitsFor === undefined)
  if (context.isUpdating && isRemovalOver && isSettled)
    return changeRecord(context, finishUpdate(round, context, groups))
  const underWay = groups.filter(({ isUpdated, blockedBy }) => !isUpdated && blockedBy === undefined)
  const awaitsPromotion = underWay.length > 0 && underWay.every(({ isAtCanary }) => isAtCanary)
  const mayPause = application.state === 'rolling' && crashWait === undefined
  return awaitsPromotion && mayPause ? changeRecord(context, { ...application, state: 'paused' }) : []
}

/**
 * The first application that claims a name keeps it for as long as the application exists. A second application leaves
 * the whole group alone.
 */
function foreignUnit({ cluster }: Round, application: string, group: GroupSpecs): readonly UpdateFailure[] {
  return [...namesOf(group)].flatMap((unit) => {
    const owner = cluster.owner(unit) ?? application
    const isForeign = owner !== application && cluster.application(owner) !== undefined
    return isForeign ? [{ unit, reason: { kind: 'foreign-unit', application: owner } } as const] : []
  })
}

/** Claims the name of the group, and takes over the instances that exist. A failed update takes nothing more. */
function claimUnits(round: Round, application: string, group: GroupProgress): readonly Write[] {
  if (group.goal === undefined && group.good === undefined) return []
  const names = new Set([group.name, ...storedUnits(round.cluster, group.instanceNames).map(({ name }) => name)])
  return [...names].flatMap((unit) => claimUnit(round, application, unit))
}
