/**
 * The state machine of an application. There is no cursor: each call compares the revisions with the cluster.
 *
 *     rolling ⇄ paused      rolling → done      rolling, paused → rolling-back → rolled-back
 *                                               rolling, paused, rolling-back → halted
 */

import { groupBy } from '@cluster/prelude'
import {
  type Application,
  automaticRollbackTarget,
  type RevisionRecord,
  type UpdateFailure,
  withLastRecord,
} from '../application.ts'
import type { StepWait } from '../facts/wait.ts'
import { createPredecessorFinder, homeUnitOf } from '../renames.ts'
import type { Revision } from '../revision.ts'
import { groupOf } from '../steps.ts'
import { addCrashes, findSuspect } from './crashes.ts'
import {
  type ApplicationContext,
  type GroupProgress,
  type GroupSpecs,
  instanceNamesOf,
  observeGroup,
} from './group-progress.ts'
import { findHandovers } from './handover.ts'
import { asBlocker } from './instances.ts'
import { type GroupSpec, type ParsedRevision, parseRevision } from './parsed-revision.ts'
import { planGroup } from './plan-group.ts'
import { beginProbation, planProbation } from './probation.ts'
import { planRemoval, setTargetState } from './removal.ts'
import { type Decision, earliestAfter, type Round, type Write } from './round.ts'
import { deferForJobs } from './running-jobs.ts'
import { heldCompanions } from './spares.ts'
import { isJob, needsStep, settingsOf } from './unit-text.ts'
import { companionSpec, needsStart, prepareGroup, updateGroup } from './update-group.ts'

/** The content of an application's newest revision and of its good one. */
type Contents = { readonly last: ParsedRevision; readonly good: ParsedRevision | undefined }

/** The records whose content `planApplication` needs: the newest and the good one. */
export const activeRecords = ({ revisions, good, state }: Application): readonly RevisionRecord[] =>
  state === 'destroying' ? [] : revisions.filter(({ number }, at) => number === good || at === revisions.length - 1)

/**
 * The next writes for an application and all its groups.
 *
 * @param revisionOf the content of a revision by its SHA-256. While one that is in use is missing, the update waits,
 *   and only drains, requests and recoveries go on.
 */
export function planApplication(
  round: Round,
  name: string,
  revisionOf: (sha256: string) => Revision | undefined,
): Decision {
  const { cluster } = round
  const application = cluster.application(name)
  if (application === undefined) return only()
  const owned = [...cluster.groupsOf(name)].sort()
  const change = (after: Application | undefined): Write => ({ kind: 'application', name, before: application, after })
  const planPlainly = (groups: readonly string[]) => groups.map((group) => planGroup(round, group))
  if (application.state === 'destroying') {
    return merge(round, [
      ...planPlainly(owned),
      only(...(owned.length === 0 ? [change(undefined)] : planRemoval(round, name, owned))),
    ])
  }
  const contents = readContents(application, revisionOf)
  if (contents === undefined) return merge(round, planPlainly(owned))

  const context = contextOf(name, application)
  // The home unit is created first, so that the engine knows its home when it places the unit that it follows.
  const rankOf = (group: GroupSpecs): number => (group.name === homeUnitOf(name) ? 0 : 1)
  // The engine may place a unit as soon as it is created, so the higher priorities come first.
  const priorityOf = ({ goal }: GroupSpecs): number => (goal && settingsOf(goal.text).priority) ?? 0
  const specs = groupSpecs(round, application, contents).toSorted(
    (one, other) => rankOf(one) - rankOf(other) || priorityOf(other) - priorityOf(one),
  )
  const foreign = new Map(
    specs.flatMap((group) => foreignUnit(round, name, group).map((failure) => [group.name, failure])),
  )
  const groups = specs.filter((group) => !foreign.has(group.name)).map((group) => observeGroup(round, context, group))
  const [taken] = context.isRolling ? foreign : []
  if (taken !== undefined) return only(change(fail(application, contents, ...taken)))
  if (application.unitsToStart === undefined) return only(change(begin(round, name, application, groups)))
  const claims = groups.flatMap((group) => claimUnits(round, name, group))
  if (claims.length > 0) return only(...claims)
  const broken = groups.find(({ failure }) => failure !== undefined)
  if (broken?.failure !== undefined) return only(change(fail(application, contents, broken.name, broken.failure)))
  const counted = addCrashes(
    application,
    groups.flatMap(({ crashes }) => crashes),
  )
  if (counted?.failure !== undefined)
    return only(change(fail(application, contents, groupOf(counted.failure.unit), counted.failure)))
  const probation = planProbation(round, application, groups)
  const judged = counted?.application ?? probation.after
  if (judged !== undefined) return only(change(judged))
  const suspect = findSuspect(
    round,
    application,
    groups.flatMap(({ servers }) => servers),
  )
  const crashWait: StepWait | undefined = suspect && {
    kind: 'instance',
    blocker: { ...asBlocker(round, suspect.instance), state: 'crashed' },
  }

  const { order } = application.state === 'rolling-back' ? (contents.good ?? contents.last) : contents.last
  const unfinished = new Set(
    context.isUpdating ? groups.filter(({ isUpdated }) => !isUpdated).map((group) => group.name) : [],
  )
  const leaving = owned.filter((group) => !specs.some((spec) => spec.name === group))
  const handovers = findHandovers(round, name, context.isUpdating ? groups : [], leaving)
  const givers = new Set([...handovers.values()].flatMap((handover) => handover.givers))
  const earlierGroupOf = ({ name: group, goal }: GroupProgress): string | undefined => {
    // A job does not run in a rollback, and the groups after it cannot start again while it has failed.
    if (context.isRollback && goal !== undefined && isJob(goal.text)) return undefined
    // An earlier group may be waiting for this one's data.
    if (givers.has(group)) return undefined
    return [...(context.isRollback ? order.later : order.earlier).get(group)].find((other) => unfinished.has(other))
  }
  const blockerOf = (group: GroupProgress): string | undefined => {
    const handover = handovers.get(group.name)
    return earlierGroupOf(group) ?? handover?.predecessors[0]?.name ?? handover?.givers[0]
  }
  // A predecessor is only unloaded here: a halted update would create a missing one again, beside its successor.
  const unloads = groups
    .flatMap((group) => (earlierGroupOf(group) === undefined ? (handovers.get(group.name)?.predecessors ?? []) : []))
    .flatMap((unit) => (unit.targetState === 'inactive' ? [] : setTargetState(unit, 'inactive')))
  const [unload] = deferForJobs(round, unloads, application.isForced).writes
  if (unload !== undefined) return only(unload)
  // These writes change which instances count, so budgets are spent only after them.
  const prepared = new Map(groups.map((group) => [group, prepareGroup(round, context, group, blockerOf(group))]))
  const preparations = [...prepared.values()].flatMap(({ writes }) => writes)
  if (preparations.length > 0) return only(...preparations)

  const surplusOf = (group: string) => groups.find((each) => each.name === group)?.surplus.map(({ unit }) => unit.name)
  const isRemovalDue = unfinished.size === 0 && application.state !== 'halted' && suspect === undefined
  const companionSpecOf = (group: string) =>
    groups.filter((each) => each.name === group).map((each) => companionSpec(each, blockerOf(each)))[0]
  const updates = groups.map((group) =>
    updateGroup(round, context, group, {
      blockedBy: blockerOf(group),
      isRemovalDue,
      crashWait,
      surplusOf,
      companionSpecOf,
      jobWait: prepared.get(group)?.wait,
    }),
  )
  const held = heldCompanions(updates)
  const isDue = (write: Write): boolean => write.kind !== 'destroy' || !held.has(write.unit)
  const due = groupBy(isRemovalDue ? planRemoval(round, name, leaving) : unloads, ({ unit }) => groupOf(unit))
  const removals = leaving.map((group) => ({
    group,
    ...deferForJobs(round, due.get(group) ?? [], application.isForced),
  }))
  const decision = merge(round, [
    ...updates.map(({ writes, wakeAtMs }) => ({ writes: writes.filter(isDue), wakeAtMs })),
    { writes: [], wakeAtMs: suspect?.untilMs ?? probation.wakeAtMs },
    ...removals.map(({ group, wait }) => planGroup(round, group, wait)),
    only(...removals.flatMap(({ writes }) => writes)),
  ])
  if (decision.writes.length > 0) return decision

  // The state changes only when the store shows everything that it claims.
  const started = new Set(updates.flatMap((update) => update.started))
  if (started.size > 0)
    return only(change({ ...application, unitsToStart: application.unitsToStart.filter((unit) => !started.has(unit)) }))
  if (
    context.isUpdating &&
    isRemovalDue &&
    leaving.length === 0 &&
    groups.every(({ waitsFor }) => waitsFor === undefined)
  ) {
    return only(change(finish(round, application, contents, groups)))
  }
  const open = groups.filter((group) => unfinished.has(group.name) && blockerOf(group) === undefined)
  const isPaused = application.state === 'rolling' && open.length > 0 && open.every(({ isAtCanary }) => isAtCanary)
  return isPaused && suspect === undefined ? only(change({ ...application, state: 'paused' })) : decision
}

/** Whether a rollback would start a renamed unit again, while its successor stays. */
function wouldRunTwice(application: Application, contents: Contents): boolean {
  const unitsOf = (revision?: ParsedRevision) =>
    [...(revision?.groups.values() ?? [])].flatMap(({ instances }) =>
      Array.from(instances, ([name, text]) => ({ name, ...text })),
    )
  const before = new Map(unitsOf(contents.good).map((unit) => [unit.name, unit]))
  const predecessorsOf = createPredecessorFinder(
    [...before.values()].filter(({ name }) => !contents.last.groups.has(groupOf(name))),
  )
  return unitsOf(contents.last).some(
    (unit) =>
      predecessorsOf(unit, before.get(unit.name)).length > 0 && !mayRollBack(application, contents, groupOf(unit.name)),
  )
}

const only = (...writes: readonly Write[]): Decision => ({ writes, wakeAtMs: Number.POSITIVE_INFINITY })

const merge = ({ nowMs }: Round, decisions: readonly Decision[]): Decision => ({
  writes: decisions.flatMap(({ writes }) => writes),
  wakeAtMs: earliestAfter(
    nowMs,
    decisions.map(({ wakeAtMs }) => wakeAtMs),
  ),
})

function readContents(
  application: Application,
  revisionOf: (sha256: string) => Revision | undefined,
): Contents | undefined {
  const parsed = new Map<number, ParsedRevision>()
  for (const { number, sha256 } of activeRecords(application)) {
    const revision = revisionOf(sha256)
    if (revision === undefined) return undefined
    parsed.set(number, parseRevision(revision, application.scale))
  }
  // A halted update creates the missing units of the good revision, which is a rollback of those units.
  const goodNumber = application.state === 'halted' ? automaticRollbackTarget(application) : application.good
  const [last, good] = [[...parsed.values()].at(-1), parsed.get(goodNumber ?? -1)]
  // Without its good revision, a rollback would take every unit for one that has to go.
  return last === undefined || (good === undefined && isBack(application)) ? undefined : { last, good }
}

const isBack = ({ state }: Application): boolean => state === 'rolling-back' || state === 'rolled-back'

function contextOf(name: string, application: Application): ApplicationContext {
  const { state, revisions, good } = application
  const isRolling = state === 'rolling' || state === 'paused'
  const isUpdating = isRolling || state === 'rolling-back'
  const last = revisions.at(-1)
  const isRollback = state === 'rolling-back' || (isRolling && last?.cause.kind === 'rollback')
  const revision = (isBack(application) ? good : last?.number) ?? 0
  const kind = state === 'rolling-back' ? 'rollback' : isUpdating ? 'update' : 'drift'
  return { name, application, isRolling, isUpdating, isRollback, cause: { kind, revision } }
}

/** The groups that the application is to have. Its other groups are removed. */
function groupSpecs(round: Round, application: Application, contents: Contents): readonly GroupSpecs[] {
  const { last, good } = contents
  const hasFailed = isBack(application) || application.state === 'halted'
  const names = new Set([...last.groups.keys(), ...((hasFailed && good?.groups.keys()) || [])])
  return [...names].flatMap((name): readonly GroupSpecs[] => {
    const [inLast, inGood] = [last.groups.get(name), good?.groups.get(name)]
    if (!hasFailed) return [{ name, goal: inLast, good: inGood }]
    const stays = inLast === undefined ? isKeptAhead(round, inGood) : !mayRollBack(application, contents, name)
    if (application.state === 'halted' || stays) return [{ name, goal: undefined, good: inGood, failed: inLast }]
    return inGood === undefined ? [] : [{ name, goal: inGood, good: inGood }]
  })
}

/** Whether a group with `AutoRollback=no` has a newer text than the good one, from an update that failed earlier. */
const isKeptAhead = ({ cluster }: Round, good: GroupSpec | undefined): boolean =>
  [...(good?.instances ?? [])].some(([name, text]) => {
    const unit = cluster.unit(name)
    return unit !== undefined && !settingsOf(unit).autoRollback && needsStep(unit, text)
  })

/** A group that ran before the application took it over has no text to go back to, and must not be removed. */
function mayRollBack({ revisions, good = 0 }: Application, contents: Contents, group: string): boolean {
  const spec = contents.last.groups.get(group)
  if (spec === undefined) return true
  const wasTakenOver = revisions.some(({ number, takenOver }) => number > good && takenOver?.includes(group))
  return settingsOf(spec.text).autoRollback && !wasTakenOver
}

const namesOf = (group: GroupSpecs): ReadonlySet<string> => new Set([group.name, ...instanceNamesOf(group)])

/** The first application that claims a name keeps it for as long as it exists. The other leaves the whole group alone. */
function foreignUnit({ cluster }: Round, application: string, group: GroupSpecs): readonly UpdateFailure[] {
  for (const unit of namesOf(group)) {
    const owner = cluster.owner(unit)
    if (owner === undefined || owner === application || cluster.application(owner) === undefined) continue
    return [{ unit, reason: { kind: 'foreign-unit', application: owner } }]
  }
  return []
}

/** Claims the name of the group, and takes over the instances that exist. A failed update takes nothing more. */
function claimUnits({ cluster }: Round, application: string, group: GroupProgress): readonly Write[] {
  const names = group.goal === undefined && group.good === undefined ? [] : [...namesOf(group)]
  return names
    .filter((unit) => cluster.owner(unit) !== application && (unit === group.name || cluster.unit(unit) !== undefined))
    .map((unit) => ({ kind: 'owner', unit, before: cluster.owner(unit), after: application }))
}

/** Notes what the update finds when it begins. An instance that an operator stops from now on stays stopped. */
function begin(
  { cluster }: Round,
  name: string,
  application: Application,
  groups: readonly GroupProgress[],
): Application {
  const unitsToStart = groups.flatMap(({ goal, instances }) => {
    const idle = new Set(instances.filter(needsStart).map(({ unit }) => unit.name))
    return [...(goal?.instances.keys() ?? [])].filter((unitName) => {
      const unit = cluster.unit(unitName)
      return unit === undefined
        ? goal?.isAnchor && goal.targetState === 'launched'
        : unit.targetState !== goal?.targetState || idle.has(unitName)
    })
  })
  const takenOver = groups
    .filter(
      ({ good, instances, instanceNames }) =>
        good === undefined &&
        instances.some(({ unit }) => instanceNames.has(unit.name) && cluster.owner(unit.name) !== name),
    )
    .map((group) => group.name)
  return { ...(takenOver.length === 0 ? application : withLastRecord(application, { takenOver })), unitsToStart }
}

function fail(application: Application, contents: Contents, group: string, failure: UpdateFailure): Application {
  const { last, good } = contents
  if (application.state === 'rolling-back') {
    return { ...withLastRecord(application, { outcome: 'halted' }), state: 'halted', rollbackFailure: failure }
  }
  const hasWayBack = good !== undefined && automaticRollbackTarget(application) !== undefined
  if (!hasWayBack || !mayRollBack(application, contents, group) || wouldRunTwice(application, contents)) {
    return { ...withLastRecord(application, { outcome: 'halted', failure }), state: 'halted' }
  }
  // The failed revision may have changed the target states of these groups, or begun to remove them.
  const changed = [...good.groups.values()].filter(
    ({ name, targetState }) => last.groups.get(name)?.targetState !== targetState,
  )
  const unitsToStart = [
    ...new Set([...(application.unitsToStart ?? []), ...changed.flatMap(({ instances }) => [...instances.keys()])]),
  ]
  return { ...withLastRecord(application, { failure }), state: 'rolling-back', unitsToStart }
}

function finish(
  round: Round,
  application: Application,
  contents: Contents,
  groups: readonly GroupProgress[],
): Application {
  const state = application.state === 'rolling-back' ? 'rolled-back' : 'done'
  const { revisions, scale, good, preferredMachines } = withLastRecord(application, { outcome: state })
  if (state === 'rolled-back') return { state, revisions, good, scale, preferredMachines, unitsToStart: [] }
  const kept = Object.entries(scale).filter(([group]) => contents.last.groups.has(group))
  const verdict = beginProbation(round, { ...application, revisions }, contents, groups)
  return { state, ...verdict, scale: Object.fromEntries(kept), preferredMachines, unitsToStart: [] }
}
