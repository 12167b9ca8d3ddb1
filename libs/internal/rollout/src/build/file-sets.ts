/** Collects the files that travel with each unit, and writes their directory on the machines into its text. */

import { isPathWithin } from '@cluster/prelude'
import {
  decodeBytes,
  describeUnit,
  describeUnnamed,
  fileSetsDirectory,
  filesPlaceholder,
  findEnvironmentFiles,
  findFilesWriter,
  isQuadletFile,
  type LocalFile,
  localPathsOf,
  type PrivacyRule,
  parseFleetName,
  readFleetSettings,
  readOptionsOrEmpty,
  renderOptions,
  renderSeedScript,
  shippedOwner,
} from '@cluster/unit-file/internal'
import { type FileEntry, fileSetDirectory, revisionLimits } from '../revision.ts'
import { seedKey } from '../seeded-mounts.ts'
import { groupOf } from '../steps.ts'
import { findProgramNeeds, findShippedPrograms, type KnownMachine, withArchitecture } from './architecture.ts'
import { type BlobCollector, isLargeSource, readContent, readShareable } from './blob-collector.ts'
import { type ExclusionRule, readBuildExclusions } from './build-context.ts'
import { warnOfDockerResolver } from './docker-resolver.ts'
import { type Draft, withFirstCommands, withLines } from './draft.ts'
import { encodeFileSet, sha256Hex } from './encoding.ts'
import { type AttachedImages, attachImages } from './images.ts'
import { errorAt, type LineFinder, type SourceLine, type SourceProblem, warningAt } from './problem.ts'
import { checkEnvironmentFile } from './secrets.ts'
import { type ShippedPath, walkShippedPath, warnOfUnnamed } from './shipped-paths.ts'
import type { FoundEntry, SourceEntry, SourceTree } from './source-tree.ts'
import { expandUnitPath, type ShippedInstances } from './unit-paths.ts'

/** Stands for `${FLEET_FILES}` while Quadlet files are translated, so that it counts as an absolute path. */
export const pendingFileSetDirectory = fileSetDirectory('0'.repeat(64))

/** Replaces `${FLEET_FILES}`, also where its `$` is doubled for a shell. */
export const replaceFilesPlaceholder = (text: string, directory: string): string =>
  text.replace(/\$?\$\{FLEET_FILES\}/g, directory)

type FileContext = {
  readonly application: string
  readonly tree: SourceTree
  readonly isPrivate: PrivacyRule
  /** The directory on the machines at which the relative paths of Quadlet files start. It holds what is writable. */
  readonly place: string
  readonly collector: BlobCollector
  /** Whether the small files of a large directory go into archives. */
  readonly usesArchives: boolean
  readonly machines: readonly KnownMachine[]
  readonly lineOf: LineFinder
  readonly problems: SourceProblem[]
}

/**
 * Gives each unit its file set: the paths of `File=`, and the relative paths of a Quadlet file. A relative path that a
 * unit mounts writable is data: it stays below `place`, and is seeded before each start.
 */
export function attachFiles(drafts: readonly Draft[], context: FileContext): readonly Draft[] {
  const data = drafts.flatMap((draft) =>
    describeUnit(draft).data.declared.flatMap(({ source = '' }) =>
      localPathsOf({ text: source.replaceAll(' ', '\\x20') }, context.place),
    ),
  )
  return drafts.map((draft) => {
    const expand = (path: string) =>
      path.includes('%') ? expandUnitPath(context.tree, draft.name, path, instancesOf(draft, drafts)) : [path]
    const { draft: loading, needs, ...images } = attachImages(draft, pendingFileSetDirectory, context)
    const allNeeds = [...needs, ...findProgramNeeds(draft, pendingFileSetDirectory, context)]
    const { isExcluded, problems } = readBuildExclusions(context.tree, draft, context.place)
    context.problems.push(...problems)
    // Root runs a build, so a build must not read a directory in which a container can put links.
    const usedData = draft.path.endsWith('.build') ? [] : data
    return withFileSet(withArchitecture(loading, allNeeds, context), usedData, {
      ...context,
      expand,
      images,
      isExcluded,
    })
  })
}

/** `expand` gives the paths that a path with specifiers means for the unit. */
type UnitContext = FileContext & {
  readonly expand: (path: string) => readonly string[]
  readonly isExcluded: ExclusionRule
  readonly images: Pick<AttachedImages, 'directories' | 'files'>
}

/** `scale` may add replicas. A template with neither replicas nor named instances gets those of another one. */
function instancesOf({ name, options }: Draft, drafts: readonly Draft[]): ShippedInstances {
  const { replicas } = readFleetSettings(name, options)
  if (replicas !== undefined)
    return { required: Array.from({ length: replicas }, (_, at) => `${at + 1}`), optional: /^\d+$/ }
  const required = drafts.flatMap((each) => (groupOf(each.name) === name && parseFleetName(each.name)?.instance) || [])
  return { required, optional: required.length === 0 ? /./ : undefined }
}

/** Holds the script that seeds a unit's data. Hidden files at the top are not the user's, unless a unit names them. */
const seedScriptPath = '.fleet-seed.sh'
const partialSeedRemedy = 'put this directory on a machine, and mount it by its absolute path'
const seedsRemedy = 'mount the files with :ro, or put them into an image'

/** @param data the relative paths that are mounted writable */
function withFileSet(draft: Draft, data: readonly string[], context: UnitContext): Draft {
  const { place, collector, images, lineOf, problems } = context
  // A path inside a writable mount is no data. It comes from the file set, where no container can replace it with a link.
  const isData = (path: string): boolean => data.includes(path)
  const text = replaceFilesPlaceholder(renderOptions(draft.options), pendingFileSetDirectory)
  const relative = isQuadletFile(draft.path) ? [...new Set(localPathsOf({ text }, place))] : []
  const { files: named, onFileChange } = readFleetSettings('', draft.options)
  const shipped = [...named, ...relative.filter((path) => !isData(path)), ...images.directories]
  const before = problems.length
  const found = shipped.flatMap((path) => findNamed(draft, path, context))
  const collected = [...found.flatMap((each) => collect(each, context)), ...images.files]
  const files = new Map(collected.map((file) => [file.path, file]))
  const paths = [...found.flatMap(({ entries }) => entries.map(({ path }) => path)), ...images.directories]
  if (problems.length === before) problems.push(...checkReferences(draft, text, shipped, paths, lineOf))
  const all = [...found.map(({ path }) => path), ...images.directories]
  problems.push(...found.flatMap(({ at, unnamed }) => warnOfUnnamed(at, unnamed, all)))
  problems.push(...checkPrograms(draft, context), ...(shipped.length > 0 ? checkWrites(draft, text, lineOf) : []))
  problems.push(...shipped.flatMap((path) => checkIfEnvironmentFile(draft, path, context)))
  if (isQuadletFile(draft.path)) problems.push(...checkResolvers([draft.path, ...shipped, ...relative], context))
  problems.push(...relative.flatMap((path) => warnOfHiddenWrites(draft, path, data, context)))
  const seeds = relative.filter(isData).flatMap((path) => collectSeeds(draft, path, context))
  if (seeds.length > 0) {
    const script = renderSeedScript(place, new Map(seeds))
    if (script.length > revisionLimits.fileBytesMax) {
      const message = 'the files in the writable volumes of this unit are too large'
      problems.push(errorAt(lineOf(draft, 'Volume=.'), message, seedsRemedy))
    }
    files.set(seedScriptPath, { path: seedScriptPath, sha256: collector.add(script) })
  }
  if (shipped.length + seeds.length === 0) return draft
  if (onFileChange === 'reload' && isQuadletFile(draft.path)) {
    const message = 'a container keeps the mounts that it was started with, so a reload does not show it new files'
    problems.push(warningAt(lineOf(draft, 'OnFileChange='), message, 'remove the line'))
  }
  const manifest = encodeFileSet({ files: [...files.values()] })
  if (manifest.length > revisionLimits.fileBytesMax)
    problems.push(
      errorAt(lineOf(draft, 'File='), `${files.size} files are too many for a unit`, 'name their directory instead'),
    )
  const fileSet = collector.add(manifest)
  const directory = fileSetDirectory(fileSet)
  const [head = '', ...tails] = isQuadletFile(draft.path) ? text.split(place) : [text]
  const moved = tails.map((tail) => {
    const [path] = localPathsOf({ text: `${place}${tail}` }, place)
    return `${path === undefined || isData(path) ? place : directory}${tail}`
  })
  const options = readOptionsOrEmpty([head, ...moved].join('').replaceAll(pendingFileSetDirectory, directory))
  // The agent reports the conflicts in this file: see `createFileSetDirectory` in @cluster/fs.
  const conflicts = `${fileSetsDirectory}/.${fileSet}.conflicts`
  const seeding = seeds.length === 0 ? [] : [`/bin/sh -e ${directory}/${seedScriptPath} ${conflicts}`]
  const mounts = relative.filter(isData).flatMap(context.expand)
  const seeded = withLines(
    { ...draft, options },
    'Unit',
    mounts.map((mount) => seedLineOf(mount, seeds)),
  )
  return withLines(withFirstCommands(seeded, seeding), 'X-Fleet', [`FileSet=${fileSet}`])
}

/** Owners and modes are left out, because they depend on the unit's `User=`. */
function seedLineOf(mount: string, seeds: readonly (readonly [string, LocalFile])[]): string {
  const files = seeds.flatMap(([path, file]) =>
    file.kind === 'file' && isPathWithin(path, mount) ? [[path, sha256Hex(file.bytes)]] : [],
  )
  const hashOf = (value: unknown): string => sha256Hex(new TextEncoder().encode(JSON.stringify(value))).slice(0, 16)
  return `${seedKey}=${hashOf(mount)} ${hashOf(files)}`
}

/** Under Compose, a read-only mount of a directory inside a writable mount shows what the other container writes. */
function warnOfHiddenWrites(
  draft: Draft,
  path: string,
  data: readonly string[],
  { tree, lineOf }: FileContext,
): readonly SourceProblem[] {
  const outer = data.find((each) => isPathWithin(path, each))
  if (outer === undefined || data.includes(path) || tree.get(path)?.kind !== 'directory') return []
  const mount = outer === '.' ? 'the whole directory' : `./${outer}`
  const message = `the mount of ./${path} shows the submitted files, not what a container writes through ${mount}`
  const remedy = `if it must show those writes, mount ${mount} with :ro instead`
  return [warningAt(lineOf(draft, lineNaming(partsOf(path).at(-1))), message, remedy)]
}

/** The mode and owner of a file or directory. */
export const attributesOf = (entry: SourceEntry | undefined) =>
  entry && 'attributes' in entry ? entry.attributes : undefined

/** The files and empty directories at a path that a unit names, and the line that names it. */
type Named = ShippedPath & { readonly path: string; readonly at: SourceLine }

function findNamed(draft: Draft, written: string, context: UnitContext): readonly Named[] {
  const at = context.lineOf(draft, lineNaming(partsOf(written).at(-1)))
  const isOfImage = (path: string): boolean => context.images.directories.some((each) => isPathWithin(path, each))
  return context
    .expand(written)
    .filter((named) => !isOfImage(partsOf(named).join('/')))
    .map((named) => findPath(named, at, context))
    .map((found) => ({ ...found, entries: found.entries.filter(({ path }) => !isOfImage(path)) }))
}

const partsOf = (path: string): readonly string[] => path.split('/').filter((part) => part !== '' && part !== '.')

function findPath(named: string, at: SourceLine, { tree, isPrivate, isExcluded, problems }: UnitContext): Named {
  const parts = partsOf(named)
  const { entries: found, unnamed } = walkShippedPath(tree, parts.join('/'), isPrivate, isExcluded)
  if (found.length === 0) {
    const remedy = /[%$]/.test(named)
      ? 'create the file of each instance; variables, and specifiers other than %n, %N, %p and %i, are not replaced here'
      : 'create it, or correct the path; for a file that is on the machines already, write its absolute path where the unit uses it, without a File= line'
    problems.push(errorAt(at, `${named} is not in the directory`, remedy))
  }
  const entries = found.filter(
    ({ path, entry }, index) =>
      entry.kind !== 'directory' || (path !== '' && !found[index + 1]?.path.startsWith(`${path}/`)),
  )
  return { path: parts.join('/'), entries, unnamed, at }
}

/** A directory within these limits needs no archives, so `diff` still shows the lines of its files. */
const unarchivedMax = { files: 100, bytes: 1024 * 1024 } as const

function collect({ path, entries, at }: Named, { collector, usesArchives }: FileContext): readonly FileEntry[] {
  const add = (found: FoundEntry) =>
    found.entry.kind === 'directory' ? { path: found.path } : (collector.addSource(found, at) ?? [])
  const small = entries.filter(({ entry }) => !isLargeSource(entry))
  const smallBytes = small.reduce((sum, { entry }) => sum + (entry.kind === 'file' ? entry.sizeBytes : 0), 0)
  if (!usesArchives || (small.length <= unarchivedMax.files && smallBytes <= unarchivedMax.bytes))
    return entries.flatMap(add)
  const large = entries.filter(({ entry }) => isLargeSource(entry))
  return [...large.flatMap(add), ...collector.addArchives(path, small, at)]
}

/** Searches the small files at these paths for the address of Docker's resolver. */
const checkResolvers = (
  named: readonly string[],
  { tree, isPrivate, isExcluded, expand, images }: UnitContext,
): readonly SourceProblem[] =>
  [...new Set(named)]
    .filter((path) => !images.directories.includes(path))
    .flatMap(expand)
    .flatMap((path) => walkShippedPath(tree, partsOf(path).join('/'), isPrivate, isExcluded).entries)
    .flatMap(({ path, entry }) => {
      const content = entry.kind === 'file' ? readContent(entry) : undefined
      return content?.ok ? warnOfDockerResolver(path, new TextDecoder().decode(content.value)) : []
    })

/** Warns of passwords in a shipped file, if the unit's text reads it as an env file. */
function checkIfEnvironmentFile(
  { options }: Draft,
  written: string,
  { application, tree, expand }: UnitContext,
): readonly SourceProblem[] {
  if (!findEnvironmentFiles(options).some((path) => path.endsWith(`/${written}`))) return []
  return expand(written).flatMap((path) => {
    const entry = tree.get(path)
    const content = entry && readShareable(tree, path, entry)
    return content?.ok ? checkEnvironmentFile(application, path, decodeBytes(content.value)) : []
  })
}

/** Matches a line of `File=`, or of a Quadlet key with a path, that has this file name as a whole word. */
function lineNaming(fileName: string | undefined): RegExp {
  if (fileName === undefined) return /^\s*(?:File|Volume|Mount|SetWorkingDirectory)\s*=/
  const word = fileName.replace(/[^\w]/g, '\\$&')
  return new RegExp(`^\\s*(?:\\w*File|Volume|Mount|Yaml|ConfigMap)\\s*=(?:.*[\\s/="])?${word}(?![\\w.-])`)
}

/** Reports `${FLEET_FILES}` without files, and with a path that is not among them. */
function checkReferences(
  draft: Draft,
  text: string,
  shipped: readonly string[],
  paths: readonly string[],
  lineOf: LineFinder,
): readonly SourceProblem[] {
  if (shipped.length === 0) {
    const message = `${filesPlaceholder} is used, but the unit has no files`
    const remedy = 'name the files in [X-Fleet], such as File=app.conf'
    return text.includes(pendingFileSetDirectory) ? [errorAt(lineOf(draft, 'FLEET_FILES'), message, remedy)] : []
  }
  // A path after `-` is optional. One with other characters may be a pattern, or depend on the instance.
  const references = new RegExp(`(?<!=-)${pendingFileSetDirectory}/(\\w[\\w./-]*?)/?(?=[\\s:;,"']|$)`, 'g')
  return [...text.matchAll(references)].flatMap(([, path = '']) => {
    if (path.includes('./') || paths.some((each) => isPathWithin(each, path) || each.startsWith(`${path} `))) return []
    const message = `${filesPlaceholder}/${path} is not among the files of the unit`
    return [errorAt(lineOf(draft, `/${path}`), message, `correct the path, or add File=${path} to [X-Fleet]`)]
  })
}

/** Warns of a program without its execute bit, which archives and the artifacts of CI systems often lose. */
const checkPrograms = (draft: Draft, { tree, lineOf }: FileContext): readonly SourceProblem[] =>
  findShippedPrograms(draft, pendingFileSetDirectory, tree)
    .filter(({ entry }) => entry.isExecutable === false)
    .map(({ path }) =>
      warningAt(lineOf(draft, `/${path}`), `${path} is not executable, so it cannot start`, `run: chmod +x ${path}`),
    )

const writeRemedies = {
  mount: 'make the mount read-only, and keep data in a named volume or in StateDirectory=',
  root: `keep data in StateDirectory=; if the unit has none, add DynamicUser=yes or ReadOnlyPaths=${filesPlaceholder}`,
} as const

/** Warns of a unit that may keep data among its files, because each version and each machine has its own directory. */
function checkWrites(draft: Draft, text: string, lineOf: LineFinder): readonly SourceProblem[] {
  const writer = findFilesWriter(readOptionsOrEmpty(text), pendingFileSetDirectory)
  const message = `the unit can write into ${filesPlaceholder}, and an update or a move leaves what it writes there behind`
  return writer === undefined ? [] : [warningAt(lineOf(draft, 'FLEET_FILES'), message, writeRemedies[writer])]
}

/** The files and directories of a writable mount, with their modes and owners. */
function collectSeeds(draft: Draft, named: string, context: UnitContext): readonly (readonly [string, LocalFile])[] {
  const { tree, collector } = context
  const seeds = findNamed(draft, named, context)
  for (const { entries, unnamed, at } of seeds) {
    // A program could take a part of its data for the whole.
    if (unnamed.length > 0) context.problems.push(errorAt(at, describeUnnamed(unnamed), partialSeedRemedy))
    const large = entries.find(({ entry }) => isLargeSource(entry))
    if (large === undefined) continue
    context.problems.push(errorAt(at, `${large.path} is too large for a writable volume`, seedsRemedy))
    return []
  }
  const files = seeds.flatMap((each) => collect(each, { ...context, usesArchives: false }))
  const hashes = new Map(files.map(({ path, sha256 }) => [path, sha256]))
  const entries = context.expand(named).flatMap((path) => walkShippedPath(tree, path, context.isPrivate).entries)
  return entries.flatMap(({ path, entry }): [string, LocalFile][] => {
    const found = attributesOf(entry)
    const owner = shippedOwner(found?.owner, attributesOf(tree.get(''))?.owner, draft.options)
    // The group's write permission usually comes from the umask, which must not make a new revision.
    const mask = owner === undefined && ((found?.mode ?? 0) & 0o002) === 0 ? 0o755 : 0o777
    const mode = found && path !== '' ? found.mode & mask : undefined
    if (entry.kind === 'directory') return [[path || '.', { kind: 'folder', mode, owner }]]
    const bytes = collector.blobs.get(hashes.get(path) ?? '')
    return bytes === undefined ? [] : [[path, { kind: 'file', bytes, mode, owner }]]
  })
}
