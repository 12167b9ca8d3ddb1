/**
 * What an operator's command does to the stored state of an application. `apply`, `rollback` and `scale` first give a
 * proposal, which `planProposal` describes and `commitProposal` turns into the next stored value.
 */

import { err, ok, type Result } from '@cluster/prelude'
import { describeUnit, readOptionsOrEmpty, renderOptions, type UnitOption } from '@cluster/unit-file/internal'
import type { Application, RevisionRecord, StoredApplication } from './application.ts'
import { isBackupUnit } from './data/backup-set.ts'
import type { RevisionCause } from './facts/cause.ts'
import type { Refusal } from './facts/refusal.ts'
import {
  findDataTakeovers,
  findSplitMounts,
  keptAfterFailure,
  keptForData,
  type UnitTexts,
  withKeptGroups,
  withUsersOfKept,
} from './kept-groups.ts'
import { homeUnitOf } from './renames.ts'
import type { Revision, RevisionGroup } from './revision.ts'
import { tiedGroups, wantedRecord } from './revision-instances.ts'
import { bindSecrets, revisionSecrets, type SecretVersions } from './secret-binding.ts'
import { groupOf } from './steps.ts'

/** What an application is to have after a command. */
export type Proposal = {
  readonly revision: Revision
  readonly scale: Application['scale']
  /** Set if `scale` adds instances to a group that had `above` of them. */
  readonly scaledUp?: { readonly group: string; readonly above: number } | undefined
  /** Of a rollback: the secrets that do not get the version of the revision that it returns to. */
  readonly keptSecrets?: readonly string[] | undefined
  /** The cause of a new revision. Absent: `revision` is the wanted one already, and no new one is made. */
  readonly cause?: RevisionCause | undefined
}

/** The options of `proposeApply`, named after the flags of `fleetctl apply`. All default to false. */
export type ApplyOptions = {
  /** `--restart`: make a revision that restarts every instance. */
  readonly isRestart?: boolean | undefined
  /** `--pull`: the image tags of the content have the digests that their registries have now. */
  readonly isPull?: boolean | undefined
  /** `--retry`: accept content that has failed before. */
  readonly isRetry?: boolean | undefined
  /** `--name` was given, so the directory need not share a unit with the application. */
  readonly isNamed?: boolean | undefined
}

/** The history keeps this many revisions, and the good one. */
export const historyLength = 20

/** The number of the newest revision; 0 if there is none. */
export const newestNumber = (application: Application | undefined): number => application?.revisions.at(-1)?.number ?? 0

/** The content of the revision that the instances are to have. */
export const wantedRevision = ({ application, revisions }: StoredApplication): Revision | undefined =>
  revisions.get((application && wantedRecord(application))?.number ?? 0)

/** The proposal of `apply`. It is returned together with its refusals, so that `diff` can show both. */
export function proposeApply(
  stored: StoredApplication,
  units: UnitTexts,
  content: Revision,
  { isRestart, isPull, isRetry, isNamed }: ApplyOptions = {},
): { readonly proposal: Proposal; readonly refusals: readonly Refusal[] } {
  const { name, application } = stored
  const wanted = application?.state === 'destroying' ? undefined : wantedRevision(stored)
  const before = new Map(wanted?.groups.map((group) => [group.name, group]))
  const hasSameLine = ({ name, replicas }: RevisionGroup) =>
    replicas !== undefined && before.get(name)?.replicas === replicas
  const kept = new Set(content.groups.filter(hasSameLine).map((group) => group.name))
  const scale = keptCounts(application, content, kept)
  const isKnown = (group: RevisionGroup): boolean => before.has(group.name) && group.name !== homeUnitOf(name)
  // The instances still have a revision that has failed on probation. Only `--retry` has it judged again.
  const isStillRunning = application?.state === 'done' && isCurrent(stored, content)
  const failed = isStillRunning && !isRetry ? undefined : failedRecord(stored, content)
  const refusals: Refusal[] = []
  if (content.groups.length === 0) refusals.push({ kind: 'empty', application: name })
  else if (wanted !== undefined && !isNamed && !content.groups.some(isKnown))
    refusals.push({ kind: 'other-directory', application: name, groups: [...before.keys()].slice(0, 5) })
  if (failed !== undefined && !isRetry) {
    const failure = failed.failure && { unit: failed.failure.unit, reason: failed.failure.reason }
    const mayPull = !isPull && content.groups.some(hasImageDigest)
    refusals.push({ kind: 'failed-before', revision: failed.number, failure, mayPull })
  }
  if (!isRestart && !(isStillRunning && failed) && wanted !== undefined && isCurrent(stored, content))
    return { proposal: { revision: wanted, scale }, refusals }
  const next = newestNumber(application) + 1
  const generations = restartGenerations(stored, units)
  // An instance can have a higher generation than the next number if it has outlived an application of the same name.
  const generationOf = (group: string) =>
    isRestart ? Math.max(next, (generations.get(group) ?? 0) + 1) : generations.get(group)
  const cause: RevisionCause = {
    kind: 'apply',
    isRestart: isRestart || undefined,
    isPull: isPull || undefined,
    isRetry: failed && true,
  }
  return { proposal: { revision: withGenerations(content, generationOf), scale, cause }, refusals }
}

const hasImageDigest = ({ text }: RevisionGroup): boolean =>
  describeUnit({ options: readOptionsOrEmpty(text) }).containers.some(({ hasDigest }) => hasDigest)

/** The default of `rollback --to`: the good revision, or the last successful one before it if it is the newest. */
export const rollbackTarget = (
  history: readonly { readonly number: number; readonly outcome?: string | undefined; readonly failure?: unknown }[],
  good: number | undefined,
): number | undefined =>
  good !== undefined && good !== history.at(-1)?.number
    ? good
    : history.slice(0, -1).findLast(({ outcome, failure }) => outcome === 'done' && failure === undefined)?.number

/**
 * The proposal of `rollback`: the texts and files of revision `to`, with today's counts and secrets. A group with data and
 * without `AutoRollback=yes` keeps the text that it has, unless `downgrade` has its name, such as `db.service`.
 */
export function proposeRollback(
  stored: StoredApplication,
  units: UnitTexts,
  to?: number,
  secrets: SecretVersions = new Map(),
  downgrade: readonly string[] = [],
): Result<Proposal, Refusal> {
  const { name, application, revisions } = stored
  const number = to ?? rollbackTarget(application?.revisions ?? [], application?.good)
  const target = revisions.get(number ?? 0)
  if (number === undefined || target === undefined) return err({ kind: 'no-revision', application: name, revision: to })
  const known = new Set([...revisions.values()].flatMap(({ groups }) => groups.map((group) => group.name)))
  const unknown = downgrade.find((group) => !known.has(group))
  if (unknown !== undefined) return err({ kind: 'unknown-group', application: name, group: unknown })
  const isNamed = (group: string): boolean => downgrade.includes(group)
  const needsDowngrade = { kind: 'needs-downgrade', application: name, revision: number } as const
  const takeovers = findDataTakeovers(stored, units, number)
  const refused = takeovers.filter(({ group, writer }) => !isNamed(group) && !isNamed(writer))
  if (refused.length > 0) {
    const writers = refused.map(({ writer }) => writer)
    return err({ ...needsDowngrade, downgrade: [...downgrade, ...writers], takeovers: refused, kept: [] })
  }
  const ahead = keptForData(stored, units, target)
  const withData = ahead.filter(({ group }) => !isNamed(group.name))
  const staying = withUsersOfKept(stored, units, target, withData, isNamed)
  const splits = findSplitMounts(target, staying).filter(({ group }) => isNamed(group))
  if (splits.length > 0) {
    const writers = new Set(splits.map(({ writer }) => writer))
    return err({ ...needsDowngrade, downgrade: [...downgrade, ...writers], takeovers: splits, kept: [] })
  }
  const old = withKeptGroups(target, staying)
  const kept = staying.map(({ group }) => group.name)
  const downgraded = [...ahead.map(({ group }) => group.name).filter(isNamed), ...takeovers.map(({ group }) => group)]
  const today = new Map(wantedRevision(stored)?.groups.map((group) => [group.name, group.replicas]))
  const replicasToday = (group: string) =>
    [group, ...tiedGroups(old, group)].flatMap((each) => today.get(each) ?? [])[0]
  const groups = old.groups.map((group) =>
    group.replicas === undefined ? group : { ...group, replicas: replicasToday(group.name) ?? group.replicas },
  )
  const scalable = new Set(groups.filter(({ replicas }) => replicas !== undefined).map((group) => group.name))
  const scale = keptCounts(application, old, scalable)
  const generations = restartGenerations(stored, units)
  const revision = withGenerations(bindSecrets({ ...old, groups }, name, secrets), (group) => generations.get(group))
  if (kept.length > 0 && isSameContent(wantedRevision(stored), revision))
    return err({ ...needsDowngrade, downgrade: [...downgrade, ...kept], takeovers: [], kept })
  // A paused revision is not current: its rollback must not wait for `promote`.
  const isThere =
    application?.state !== 'paused' && !leavesFailedRestart(application, number) && isCurrent(stored, revision)
  const listed = (names: string[]) => (names.length === 0 ? undefined : [...new Set(names)])
  const changed = revisionSecrets(target).filter((each) => secrets.get(each.name)?.version !== each.version)
  const keptSecrets = listed([...new Set(changed.map((each) => each.name))].sort())
  if (isThere) return ok({ revision: wantedRevision(stored) ?? revision, scale, keptSecrets })
  return ok({
    revision,
    scale,
    keptSecrets,
    cause: { kind: 'rollback', to: number, kept: listed(kept), downgraded: listed(downgraded) },
  })
}

/** A restart that has failed on probation may have the content of the revision before it. Only a new revision leaves it. */
function leavesFailedRestart(application: Application | undefined, to: number): boolean {
  const newest = application?.state === 'done' ? application.revisions.at(-1) : undefined
  return (
    newest?.failure !== undefined &&
    newest.number !== to &&
    newest.cause.kind === 'apply' &&
    newest.cause.isRestart === true
  )
}

/** The proposal of `secret set`: what the application has, with the secrets that hold now. `undefined` if no unit names one of `names`. */
export function proposeSecretChange(
  stored: StoredApplication,
  units: UnitTexts,
  names: readonly string[],
  secrets: SecretVersions,
): Proposal | undefined {
  const { name, application } = stored
  const wanted = wantedRevision(stored)
  if (application === undefined || application.state === 'destroying' || wanted === undefined) return undefined
  // A new secret must not downgrade or remove a group that a rollback has left alone.
  const present = withKeptGroups(wanted, keptAfterFailure(stored, units))
  // Binding adds and removes the logins of registries, so both sides count.
  const bound = bindSecrets(present, name, secrets)
  const usesIn = (revision: Revision, secret: string): string =>
    revisionSecrets(revision)
      .flatMap((each) => (each.name === secret ? `${each.group.name} ${each.version}` : []))
      .join()
  if (names.every((secret) => usesIn(present, secret) + usesIn(bound, secret) === '')) return undefined
  const { scale } = application
  const [first, ...others] = names.filter((secret) => usesIn(present, secret) !== usesIn(bound, secret))
  if (first === undefined) return { revision: wanted, scale }
  const generations = restartGenerations(stored, units)
  const revision = withGenerations(bound, (group) => generations.get(group))
  return { revision, scale, cause: { kind: 'secret', name: first, others: others.length === 0 ? undefined : others } }
}

/** Completes the result of `proposeApply` for a command that brings values for these secrets, which it has bound. */
export function withGivenSecrets(
  stored: StoredApplication,
  { proposal, refusals }: ReturnType<typeof proposeApply>,
  names: readonly string[],
): ReturnType<typeof proposeApply> {
  const { revision, cause } = proposal
  const versionIn = (content: Revision | undefined, secret: string) =>
    revisionSecrets(content).find(({ name }) => name === secret)?.version
  const unnamed = names
    .filter((secret) => versionIn(revision, secret) === undefined)
    .map((secret): Refusal => ({ kind: 'unused-secret', secret }))
  const secrets = names.filter((secret) => versionIn(revision, secret) !== versionIn(wantedRevision(stored), secret))
  return {
    proposal: cause?.kind === 'apply' && secrets.length > 0 ? { ...proposal, cause: { ...cause, secrets } } : proposal,
    refusals: [...refusals, ...unnamed],
  }
}

/** Refuses each secret that a revision names and that has no value. */
export const missingSecretRefusals = (application: string, revision: Revision): readonly Refusal[] =>
  revisionSecrets(revision)
    .filter(({ version }) => version === undefined)
    .map(({ name, group }) => ({
      kind: 'missing-secret',
      application,
      secret: name,
      source: group.source,
      ...(isBackupUnit(group.name) ? { line: 'Backup=' } : { line: `Secret=${name}`, group: group.name }),
    }))

/** The proposal of `scale`. It makes no revision, because the count is no part of an instance's text. */
export function proposeScale(stored: StoredApplication, group: string, count: number): Result<Proposal, Refusal> {
  const { name, application } = stored
  const revision = wantedRevision(stored)
  const replicas = revision?.groups.find((each) => each.name === group)?.replicas
  if (application?.state === 'destroying') return err({ kind: 'destroying', application: name })
  if (revision === undefined || replicas === undefined) return err({ kind: 'not-scalable', application: name, group })
  const tied = tiedGroups(revision, group)
  const others = Object.entries(application?.scale ?? {}).filter(([each]) => !tied.includes(each))
  const own = count === replicas ? [] : tied.map((each) => [each, count] as const)
  const above = application?.scale[group] ?? replicas
  const scale = Object.fromEntries([...others, ...own])
  return ok({ revision, scale, scaledUp: count > above ? { group, above } : undefined })
}

/** The counts that `scale` has set for these groups. A template that the revision ties to one of them gets its count. */
const keptCounts = (application: Application | undefined, revision: Revision, groups: ReadonlySet<string>) =>
  Object.fromEntries(
    Object.entries(application?.scale ?? {})
      .filter(([group]) => groups.has(group))
      .flatMap(([group, count]) => tiedGroups(revision, group).map((each) => [each, count] as const)),
  )

export type CommitFacts = Pick<RevisionRecord, 'sha256' | 'atMs' | 'user'> & {
  readonly isForced?: boolean | undefined
  /** Instances that were stopped by hand, and that the leader is to start. For a new revision it finds them itself. */
  readonly stopped?: readonly string[] | undefined
  /** From the plan. Absent: the application keeps those that it has. */
  readonly preferredMachines?: Application['preferredMachines']
  /** The answer of `isGoodDataTakenOver`. The update then halts if it fails. */
  readonly isDataTakenOver?: boolean | undefined
}

/**
 * Whether the good revision would start a unit on data that a later revision has given to another program. The leader
 * reads only the good and the newest revision, so a commit records this for those in between.
 */
export function isGoodDataTakenOver(stored: StoredApplication, units: UnitTexts): boolean {
  const good = stored.application?.good
  return good !== undefined && findDataTakeovers(stored, units, good).length > 0
}

/** The application after a proposal. `sha256` is that of the proposal's revision. */
export function commitProposal(
  application: Application | undefined,
  { scale, scaledUp, cause }: Proposal,
  { isForced, stopped = [], preferredMachines, isDataTakenOver, ...record }: CommitFacts,
): Application {
  if (application !== undefined && cause === undefined) {
    const { unitsToStart } = application
    return {
      ...application,
      scale,
      preferredMachines: preferredMachines ?? application.preferredMachines,
      scaledUp: scaledUp === undefined ? application.scaledUp : { ...scaledUp, atMs: record.atMs },
      isForced: isForced && isUnderWay(application) ? true : application.isForced,
      unitsToStart: unitsToStart && [...new Set([...unitsToStart, ...stopped])],
    }
  }
  const good = application?.state === 'destroying' ? undefined : application?.good
  const earlier = (application?.revisions ?? []).map((each) => ({
    ...each,
    outcome: each.outcome ?? 'superseded',
    ...(isDataTakenOver && each.number === good && { needsManualRollback: true as const }),
  }))
  const all: RevisionRecord[] = [
    ...earlier,
    { number: newestNumber(application) + 1, ...record, cause: cause ?? { kind: 'apply' } },
  ]
  return {
    state: 'rolling',
    revisions: all.filter(({ number }, at) => at >= all.length - historyLength || number === good),
    good,
    scale,
    preferredMachines: preferredMachines ?? application?.preferredMachines,
    isPromoted: cause?.kind === 'rollback' || undefined,
    isForced: isForced ? true : undefined,
  }
}

/** The application after `promote`. Promoting twice is no error. */
export function promoteApplication(name: string, application: Application): Result<Application, Refusal> {
  if (application.state === 'paused') return ok({ ...application, state: 'rolling', isPromoted: true })
  if (application.state === 'rolling' && application.isPromoted) return ok(application)
  return err({ kind: 'not-paused', application: name, state: application.state })
}

const isUnderWay = ({ state }: Application): boolean => ['rolling', 'paused', 'rolling-back'].includes(state)

/** Whether the newest revision has this content, and has not failed. */
function isCurrent({ application, revisions }: StoredApplication, content: Revision): boolean {
  const isAlive = ['rolling', 'paused', 'done'].includes(application?.state ?? '')
  return isAlive && isSameContent(revisions.get(newestNumber(application)), content)
}

/** The last revision with this content, if it has failed. The good content never counts as failed. */
function failedRecord({ application, revisions }: StoredApplication, content: Revision): RevisionRecord | undefined {
  if (application === undefined || application.state === 'destroying') return undefined
  if (isSameContent(revisions.get(application.good ?? 0), content)) return undefined
  const last = application.revisions.findLast(({ number }) => isSameContent(revisions.get(number), content))
  return last?.failure !== undefined || last?.outcome === 'rolled-back' || last?.outcome === 'halted' ? last : undefined
}

/** Comments and the names of source files do not count: they change no unit. */
const isSameContent = (one: Revision | undefined, other: Revision): boolean =>
  one?.groups.length === other.groups.length && contentKey(one) === contentKey(other)

const contentKey = (revision: Revision): string =>
  JSON.stringify(
    withGenerations(revision, () => undefined).groups.map(({ name, text, targetState, replicas, instances = [] }) => [
      [name, text, targetState, replicas],
      instances.map((each) => [each.instance, each.text]),
    ]),
  )

const isGeneration = ({ section, name }: UnitOption): boolean => section === 'X-Fleet' && name === 'RestartGeneration'

/** The `RestartGeneration=` that each group has or is about to get. A new revision keeps it, or all would restart again. */
function restartGenerations(stored: StoredApplication, units: UnitTexts): ReadonlyMap<string, number> {
  const generations = new Map<string, number>()
  const note = (group: string, options: readonly UnitOption[]): void => {
    const generation = Number(options.findLast(isGeneration)?.value)
    if (generation > (generations.get(group) ?? 0)) generations.set(group, generation)
  }
  for (const [name, { options }] of units) if (options.some(isGeneration)) note(groupOf(name), options)
  for (const { name, text } of wantedRevision(stored)?.groups ?? []) note(name, readOptionsOrEmpty(text))
  return generations
}

function withGenerations(revision: Revision, generationOf: (group: string) => number | undefined): Revision {
  const groups = revision.groups.map((group) => {
    const generation = generationOf(group.name)
    const rewrite = (text: string): string => {
      if (generation === undefined && !text.includes('RestartGeneration')) return text
      const others = readOptionsOrEmpty(text).filter((option) => !isGeneration(option))
      const added = { section: 'X-Fleet', name: 'RestartGeneration', value: `${generation}` }
      return renderOptions(generation === undefined ? others : [...others, added])
    }
    const instances = group.instances?.map((each) => ({ ...each, text: each.text && rewrite(each.text) }))
    return { ...group, text: rewrite(group.text), instances }
  })
  return { ...revision, groups }
}
