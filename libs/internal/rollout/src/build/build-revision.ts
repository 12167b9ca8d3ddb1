/** Turns a directory of unit files, Quadlet files and plain files into a revision. See docs/own-program.md. */

import { err, ok, type Result } from '@cluster/prelude'
import { checkUnit } from '@cluster/unit-file'
import {
  applicationKey,
  buildTagsOf,
  type ClusterUnits,
  composeDataWord,
  connectionTemplateName,
  createPrivacyRule,
  describeUnit,
  findLoadOnlyUnits,
  findPossibleMounts,
  findRequiredMounts,
  findRunsOfBuild,
  findSourceLine,
  hasFleetKey,
  hashServiceSection,
  isError,
  isResourceUnit,
  parseFleetName,
  placeOf,
  readFleetSettings,
  renderHostPathCommand,
  renderOptions,
  type UnitOption,
  unitsNamedBy,
  withBuildTag,
  withRunTag,
} from '@cluster/unit-file/internal'
import { declaredDomains } from '../domains.ts'
import { homeUnitOf } from '../renames.ts'
import { type Revision, type RevisionGroup, revisionLimits } from '../revision.ts'
import { groupOf } from '../steps.ts'
import type { KnownMachine } from './architecture.ts'
import { withBackupUnits } from './backups.ts'
import { withBaseBuilds } from './base-builds.ts'
import { createBlobCollector, isLargeSource } from './blob-collector.ts'
import { withNeedDefaults, withUpdateDefaults } from './defaults.ts'
import { type Draft, isFleetKey, isInstantiated, withFirstCommands, withLines } from './draft.ts'
import { encodeRevision, sha256Hex, sortedBy } from './encoding.ts'
import { attachFiles } from './file-sets.ts'
import { findInterpreters } from './interpreters.ts'
import type { LargeFile } from './large-file.ts'
import { type PlacedDraft, placeDrafts } from './placement.ts'
import { errorAt, type LineFinder, type SourceProblem, warningAt } from './problem.ts'
import { findHiddenUnitDirectory, readUnits } from './read-units.ts'
import { checkSecretNames, checkVariables, withCredentials } from './secrets.ts'
import type { SourceTree } from './source-tree.ts'

/** The input of `buildRevision`: a directory of unit files, and facts about the cluster. */
export type RevisionSource = {
  /** The name of the application. */
  readonly name: string
  readonly files: SourceTree
  /** Units that a program has generated. They are read from here, and `files` is not searched for any. */
  readonly unitFiles?: SourceTree | undefined
  /** The name of one file at the top of `files`. Then only that unit is taken, with what it needs. */
  readonly only?: string | undefined
  /**
   * The options of the cluster's units. With them, Quadlet files may name the networks and volumes of other
   * applications, and units that share a machine keep following the same one of them.
   */
  readonly cluster?: ClusterUnits | undefined
  /** All machines, for their architectures. */
  readonly machines?: readonly KnownMachine[] | undefined
  /** The names of an application's secrets, with those that come with this revision. Absent if they are unknown. */
  readonly secretsOf?: ((application: string) => readonly string[]) | undefined
  /** Leaves out the findings of lint, for a caller that lints the units with its own options. */
  readonly skipsLint?: boolean | undefined
}

/** The result of `buildRevision`: a revision, and the content that must be uploaded with it. */
export type BuiltRevision = {
  readonly revision: Revision
  /** The files and file sets that the revision names, by SHA-256. */
  readonly blobs: ReadonlyMap<string, Uint8Array>
  /** The files above 1 MiB, and the archives of small ones, by SHA-256. They are read only when they are uploaded. */
  readonly largeFiles: ReadonlyMap<string, LargeFile>
  readonly warnings: readonly SourceProblem[]
}

const wholeDirectory = { path: '', line: 1 }

/**
 * Builds a revision. The same files give the same revision, and files that no unit needs play no part.
 *
 * @returns on failure all errors and warnings, sorted by file and line
 */
export function buildRevision(source: RevisionSource): Result<BuiltRevision, readonly SourceProblem[]> {
  // Archives come second: a classic cluster cannot have them, and `diff` cannot show their lines.
  const { result, exceedsStore } = build(source, { usesArchives: false })
  return exceedsStore ? build(source, { usesArchives: true }).result : result
}

function build(source: RevisionSource, { usesArchives }: { readonly usesArchives: boolean }) {
  const { name, files: tree, unitFiles = tree, only, cluster = new Map() } = source
  const nameProblems = checkName(name)
  const usableName = nameProblems.length === 0 ? name : 'app'
  const secrets = source.secretsOf?.(name)
  const read = readUnits({ name: usableName, files: unitFiles, only, cluster, secrets, skipsLint: source.skipsLint })
  const problems = [...nameProblems, ...read.problems]
  const lineOf: LineFinder = ({ path }, text) => findSourceLine(read.sources, path, text)
  const collector = createBlobCollector(tree, usableName, problems)
  for (const { path } of read.sources) {
    const entry = unitFiles.get(path)
    if (entry?.kind === 'file' && !isLargeSource(entry)) collector.addSource({ path, entry }, { path, line: 1 })
  }
  const mounts = read.drafts.map((draft) => draft.name).filter((unit) => unit.endsWith('.mount'))
  problems.push(...read.drafts.flatMap((draft) => refuseGeneratedKeys(draft, lineOf)))
  problems.push(
    ...read.drafts.flatMap((draft) => [
      ...checkSecretNames(draft, lineOf),
      ...checkVariables(usableName, draft, lineOf),
      ...warnOfPresumedData(draft, lineOf),
      ...warnOfPossibleMounts(draft, mounts),
    ]),
  )
  if (read.drafts.length === 0 && ![...read.problems, ...read.unusable].some(isError)) problems.push(noUnits(source))

  const place = placeOf({ name: usableName })
  const owned = withMountDependencies(withBuildDependencies(withBaseBuilds(read.drafts, { tree, place, problems })))
    .map(withCredentials)
    .map((draft) => (isResourceUnit(draft) ? withLines(draft, 'Unit', [`${applicationKey}=${name}`]) : draft))
  const withFiles = attachFiles(owned, {
    application: usableName,
    tree,
    // The program that has generated the units has also chosen their files.
    isPrivate: source.unitFiles === undefined ? createPrivacyRule(tree) : () => false,
    place,
    collector,
    usesArchives,
    machines: source.machines ?? [],
    lineOf,
    problems,
  })
  problems.push(...read.unusable.filter(({ path }) => !collector.refused.has(path)))
  const homeUnit = only === undefined ? homeUnitOf(usableName) : undefined
  for (const { path } of read.drafts.filter((draft) => draft.name === homeUnit))
    problems.push(errorAt({ path, line: 1 }, `the name ${homeUnit} is reserved`, 'rename the file'))
  const placed = withBackupUnits(
    placeDrafts(withFiles, { homeUnit, cluster, sources: read.sources, lineOf, problems }),
    { lineOf, problems },
  )
  const sized = placed.map(withNeedDefaults)
  const groups = toGroups(withWeakResourceDependencies(sized.map(withHostPaths)), source, problems).map((group) => {
    const scripts = read.drafts.filter((draft) => groupOf(draft.name) === group.name)
    const interpreters = new Set(scripts.flatMap((draft) => findInterpreters(draft, { tree, lineOf, problems })))
    return interpreters.size === 0 ? group : { ...group, interpreters: [...interpreters] }
  })
  const refused = new Set(problems.filter(isError).map(({ path }) => path))
  for (const group of groups) if (!refused.has(group.source)) problems.push(...checkStoredTexts(group, lineOf))

  const revision = { groups, sources: sortedBy(collector.sources.values(), ({ path }) => path) }
  const isTooLong = encodeRevision(revision).length > revisionLimits.fileBytesMax
  if (isTooLong) {
    const message = `the unit files and file names have more than ${revisionLimits.fileBytesMax / 2 ** 20} MiB together`
    problems.push(errorAt(wholeDirectory, message, 'split the application'))
  }
  const distinct = new Map(problems.map((each) => [`${each.path}\0${`${each.line}`.padStart(9)}${each.message}`, each]))
  const sorted = sortedBy(distinct, ([key]) => key).map(([, problem]) => problem)
  const { blobs, largeFiles } = collector
  const result = sorted.some(isError) ? err(sorted) : ok({ revision, blobs, largeFiles, warnings: sorted })
  return { result, exceedsStore: isTooLong || collector.isFull() }
}

/** Makes a unit that names the tag of one of the application's builds depend on that build, as `Image=NAME.build` does. */
function withBuildDependencies(drafts: readonly Draft[]): readonly Draft[] {
  const builds = drafts.filter(({ name, path }) => path.endsWith('.build') && !isInstantiated(name))
  return drafts.map((draft) => {
    const names = builds
      .filter(({ options }) => findRunsOfBuild(draft.options, options).length > 0)
      .map(({ name }) => name)
    const required = draft.options.find(({ name, value }) => name === 'Requires' && names.includes(value))?.value
    const name = required ?? names[0]
    if (name === undefined || isResourceUnit(draft)) return draft
    const order = unitsNamedBy(draft, /^After$/).includes(name) ? [] : [`After=${name}`]
    if (required !== undefined) return withLines(draft, 'Unit', order)
    return withLines({ ...draft, needs: [...draft.needs, name] }, 'Unit', [`Requires=${name}`, ...order])
  })
}

/**
 * Writes out the dependencies on the application's mounts that systemd derives from paths, as from `RequiresMountsFor=`.
 * systemd derives them only from the mount units that are on the machine, and otherwise uses the bare directory.
 */
function withMountDependencies(drafts: readonly Draft[]): readonly Draft[] {
  const names = drafts.map(({ name }) => name)
  // A required unit is launched, and an automount fails to start on a path that is already mounted.
  const starterOf = (mount: string): string =>
    names.find((name) => name === mount.replace(/\.mount$/, '.automount')) ?? mount
  return drafts.map((draft) => {
    const written = unitsNamedBy(draft, /^(?:Requires|BindsTo)$/)
    const lines = findRequiredMounts(draft.name, draft.options, names)
      .filter((mount) => !written.includes(mount) && !written.includes(starterOf(mount)))
      .map(starterOf)
      .flatMap((mount) => [`Requires=${mount}`, `After=${mount}`])
    return withLines(draft, 'Unit', lines)
  })
}

/** No error, because `/srv/%i` may as well never be the path of `srv-shared.mount`. */
function warnOfPossibleMounts(draft: Draft, mounts: readonly string[]): readonly SourceProblem[] {
  const { name, options, path } = draft
  const [mount] = findPossibleMounts(name, options, mounts)
  if (
    mount === undefined ||
    unitsNamedBy(draft, /^(?:Requires|BindsTo)$/).some((unit) => /\.(?:auto)?mount$/.test(unit))
  )
    return []
  const message = `a path of ${name} depends on its instance or machine, so the unit may start without ${mount}`
  return [
    warningAt({ path, line: 1 }, message, `if the unit uses that mount, add Requires=${mount} and After=${mount}`),
  ]
}

const withHostPaths = (draft: PlacedDraft): PlacedDraft =>
  withFirstCommands(draft, [renderHostPathCommand(draft.options) ?? []].flat())

function checkName(name: string): readonly SourceProblem[] {
  if (isApplicationName(name)) return []
  const remedy =
    'choose one with --name: up to 63 letters, digits, "-", "_" and ".", which start with a letter or digit'
  return [errorAt(wholeDirectory, `“${name}” cannot be the name of an application`, remedy)]
}

/** Whether an application can have this name. podman takes the files below a directory `NAME.d` for drop-ins. */
export const isApplicationName = (name: string): boolean =>
  /^[A-Za-z0-9][\w.-]{0,62}$/.test(name) && !name.endsWith('.d')

function noUnits({ name, files, only }: RevisionSource): SourceProblem {
  const hidden = only === undefined ? findHiddenUnitDirectory(files) : undefined
  if (hidden !== undefined) {
    const message = `the unit files are in the hidden directory ${hidden}/, which is not searched`
    return errorAt(wholeDirectory, message, `run "fleetctl apply" on that directory instead, with --name ${name}`)
  }
  const remedy =
    'unit files end in .service, .timer, .socket, .path or .mount; Quadlet files in .container, .pod or .kube'
  return only === undefined
    ? errorAt(wholeDirectory, 'there is no unit file in this directory', `"fleetctl init" writes one; ${remedy}`)
    : errorAt({ path: only, line: 1 }, 'it is not a unit file', remedy)
}

/** Says why a unit counts as having data although its text shows none, and how to say otherwise. */
function warnOfPresumedData(draft: Draft, lineOf: LineFinder): readonly SourceProblem[] {
  const { data, quadletType } = describeUnit(draft)
  const isOnlyPresumed = quadletType !== 'Kube' && data.declared.every(({ opaque }) => opaque !== undefined)
  const compose = data.declared.find(({ opaque }) => opaque === composeDataWord)
  const presumed = compose ?? (isOnlyPresumed ? data.declared[0] : undefined)
  if (presumed === undefined || hasFleetKey(draft, 'Sticky')) return []
  const message = `this unit may have data that its unit file does not show (${presumed.text}), so it neither moves nor is rolled back`
  const choice = 'add Sticky=yes to [X-Fleet] if it has data, or Sticky=no and AutoRollback=yes if it has none'
  const remedy = compose
    ? `deploy the directory of its compose.yaml with "fleetctl apply" instead; or ${choice}`
    : choice
  return [warningAt(lineOf(draft, `${presumed.option.name}=`), message, remedy)]
}

const refuseGeneratedKeys = (draft: Draft, lineOf: LineFinder): readonly SourceProblem[] =>
  ['FileSet', 'SecretSet', 'SecretOnly', 'RestartGeneration', 'CompanionPorts']
    .filter((key) => hasFleetKey(draft, key))
    .map((key) => errorAt(lineOf(draft, `${key}=`), `fleetctl apply writes ${key}= itself`, 'remove the line'))

/**
 * Turns `Requires=` on a network, volume or image into `Wants=`. Otherwise systemd would stop the containers whenever that
 * unit is updated: all on a machine at once, before a spare runs, and also for an image that cannot be pulled or built.
 *
 * So an old container may start after a newer build has moved `ImageTag=`. Each build therefore also gives its image a tag
 * with its hash, and its containers run that tag.
 */
function withWeakResourceDependencies(drafts: readonly PlacedDraft[]): readonly PlacedDraft[] {
  const weak = new Map(
    drafts.filter(({ path }) => /\.(?:network|volume|image|build)$/.test(path)).map((draft) => [draft.name, draft]),
  )
  const resourceOf = ({ name, value }: UnitOption) => (name === 'Requires' ? weak.get(value) : undefined)
  const resourcesOf = ({ options }: Draft) => options.flatMap((option) => resourceOf(option) ?? [])
  /** The unit itself if it is a build, and the builds that it needs, also through other resources. */
  const buildsOf = (draft: Draft): readonly Draft[] => {
    const needed = new Set([draft])
    for (const each of needed) for (const other of resourcesOf(each)) needed.add(other)
    return [...needed].filter(({ path }) => path.endsWith('.build'))
  }
  const hashOf = ({ options }: Draft): string => hashServiceSection(options)
  const tagsOf = (draft: Draft) =>
    buildTagsOf(draft.options, sha256Hex(new TextEncoder().encode(buildsOf(draft).map(hashOf).join())))
  return drafts.map((draft) => {
    const checks = [...new Set(resourcesOf(draft))].flatMap(volumeCheckOf)
    const builds = buildsOf(draft).filter((each) => each !== draft)
    const weakened = draft.options.map((option) => (resourceOf(option) ? { ...option, name: 'Wants' } : option))
    const ownTags = tagsOf(draft)
    const options = builds
      .flatMap((each) => {
        const tags = tagsOf(each)
        if (tags === undefined) return []
        return [tags, ...findRunsOfBuild(draft.options, each.options).map((shared) => ({ ...tags, shared }))]
      })
      .reduce(withRunTag, ownTags ? withBuildTag(weakened, ownTags) : weakened)
    // The hashes also give a new text, and with that its own step, to a unit that uses a build without running its image.
    const hashes = builds.map((each) => `X-Build=${hashOf(each)}`)
    return withLines(withFirstCommands({ ...draft, options }, checks), 'Unit', hashes)
  })
}

/** The command that fails if a unit has not created its volume: podman would create a missing one without its options. */
function volumeCheckOf(draft: Draft): readonly string[] {
  const volume = describeUnit(draft).createdVolume
  return volume === undefined ? [] : [`${volume.client} volume exists ${volume.name}`]
}

type Instances = { readonly replicas: number | undefined; readonly named: readonly string[] }

function toGroups(
  drafts: readonly PlacedDraft[],
  { only }: RevisionSource,
  problems: SourceProblem[],
): readonly RevisionGroup[] {
  const loadOnly = findLoadOnlyUnits(drafts, drafts.find(({ path }) => path === only)?.name)
  const connectionTemplates = new Set(drafts.map(({ name, options }) => connectionTemplateName(name, options)))
  const byGroup = Map.groupBy(
    sortedBy(drafts, ({ name }) => name),
    ({ name }) => groupOf(name),
  )
  const ownInstancesOf = (group: string): Instances => {
    const all = byGroup.get(group) ?? []
    const template = all.find(({ name }) => name === group)
    return {
      replicas: template && readFleetSettings(group, template.options).replicas,
      named: all.flatMap(({ name }) => parseFleetName(name)?.instance || []),
    }
  }
  const hasAny = ({ replicas, named }: Instances): boolean => replicas !== undefined || named.length > 0
  return sortedBy(byGroup, ([name]) => name).flatMap(([name, all]) => {
    const main = all.find((draft) => draft.name === name) ?? all[0]
    if (main === undefined) return []
    // A template without instances of its own, such as a sidekick or the service of a timer, gets those of its peer.
    const candidates = isInstantiated(name) ? [name, ...main.companions.filter(isInstantiated)] : []
    const { replicas, named } = candidates.map(ownInstancesOf).find(hasAny) ?? { replicas: undefined, named: [] }
    const textOf = (draft: PlacedDraft): string =>
      renderOptions(withUpdateDefaults(draft, replicas).options.filter((option) => !isFleetKey(option, 'Replicas')))
    const text = textOf(main)
    const instances = named.map((instance) => {
      const own = textOf(all.find((draft) => parseFleetName(draft.name)?.instance === instance) ?? main)
      return own === text ? { instance } : { instance, text: own }
    })
    const reason = all.flatMap((draft) => loadOnly.get(draft.name) ?? [])[0]
    const at = { path: main.path, line: 1 }
    if (new Set(all.map((draft) => JSON.stringify(declaredDomains(draft.name, draft.options)))).size > 1) {
      const remedy = 'write Domain= only in the template, or give each site a unit of its own name'
      problems.push(
        errorAt(at, `the instances of ${name} all serve the same requests, so they must have the same domains`, remedy),
      )
    }
    const needsInstances = isInstantiated(name) && !isResourceUnit(main) && !connectionTemplates.has(name)
    if (needsInstances && !hasAny({ replicas, named }))
      problems.push(warningAt(at, `${name} has no instances, so it does not run`, 'add Replicas=1 to [X-Fleet]'))
    else if (reason === 'manual') {
      const message = `${name} is only loaded: it has no [Install] section, and no unit or timer starts it`
      problems.push(warningAt(at, message, `to run it: fleetctl start ${name}`))
    }
    const targetState = reason === undefined ? 'launched' : 'loaded'
    return { name, text, targetState, replicas, instances: named.length > 0 ? instances : undefined, source: main.path }
  })
}

/** Checks the finished texts as fleetd will: a line of the user's may clash with one that was added. */
function checkStoredTexts(group: RevisionGroup, lineOf: LineFinder): readonly SourceProblem[] {
  const texts = [group.text, ...(group.instances ?? []).flatMap(({ text }) => text ?? [])]
  return texts.flatMap((text) => {
    const checked = checkUnit(group.name, [{ path: group.name, text }])
    if (checked.ok) return []
    const { place, message, remedy } = checked.error
    const line = text.split('\n')[(place?.line ?? 0) - 1] ?? ''
    return [errorAt(lineOf({ path: group.source }, line.slice(0, line.indexOf('=') + 1)), message, remedy)]
  })
}
