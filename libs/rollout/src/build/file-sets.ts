/** Collects the files that travel with each unit, and writes their directory on the machines into its text. */

import { err } from '@cluster/prelude'
import { isPathWithin } from '@cluster/prelude/internal'
import { isQuadletFile, type LocalFile } from '@cluster/quadlet'
import {
  holdsPrivateKey,
  isUnitSourcePath,
  localPathsOf,
  renderSeedScript,
  shippedOwner,
} from '@cluster/quadlet/internal'
import { readFleetSettings, readOptionsOrEmpty, renderOptions } from '@cluster/unit-file'
import { decodeBytes, filesPlaceholder, findLocalData, parseFleetName } from '@cluster/unit-file/internal'
import { type FileEntry, fileSetDirectory, revisionLimits } from '../revision.ts'
import { groupOf } from '../steps.ts'
import { type Draft, withFirstCommands, withLines } from './draft.ts'
import { encodeFileSet, sha256Hex } from './encoding.ts'
import { errorAt, type LineFinder, type SourceLine, type SourceProblem, warningAt } from './problem.ts'
import { checkEnvironmentFile, secretFileRemedy } from './secrets.ts'
import { type FileContent, type FoundEntry, type SourceEntry, type SourceTree, walkTree } from './source-tree.ts'
import { expandUnitPath, type ShippedInstances } from './unit-paths.ts'

/** The blobs of a revision, and the user's files that they came from. */
export function createBlobCollector(problems: SourceProblem[]) {
  const blobs = new Map<string, Uint8Array>()
  const sources = new Map<string, FileEntry>()
  const refused = new Set<string>()
  let totalBytes = 0
  const add = (bytes: Uint8Array): string => {
    const sha256 = sha256Hex(bytes)
    if (!blobs.has(sha256)) totalBytes += bytes.length
    blobs.set(sha256, bytes)
    return sha256
  }
  const isFull = (): boolean => totalBytes > revisionLimits.totalBytesMax
  /** Adds one of the user's files, or reports at the line `at` why it may not leave this computer. */
  const addSource = ({ path, entry }: FoundEntry, at: SourceLine): FileEntry | undefined => {
    if (sources.has(path) || isFull()) return sources.get(path)
    const content = readShareable(path, entry)
    if (!content.ok) {
      const { why, remedy } = content.error
      refused.add(path)
      problems.push(errorAt(at, at.path === path ? why : `${path}: ${why}`, remedy))
      return undefined
    }
    const isExecutable = (entry.kind === 'file' && entry.isExecutable) || undefined
    sources.set(path, { path, sha256: add(content.value), isExecutable })
    const tooMuch = `with ${path}, the files have more than ${revisionLimits.totalBytesMax / 2 ** 20} MiB`
    if (isFull()) problems.push(errorAt(at, tooMuch, largeFilesRemedy))
    return sources.get(path)
  }
  return { blobs, sources, refused, add, addSource }
}

const largeFilesRemedy = 'put large files into an image or a package'

/** Reads a file that is within the size limit. */
export function readContent(entry: SourceEntry): FileContent {
  if (entry.kind === 'unusable') return err(entry)
  if (entry.kind !== 'file') return err({ why: 'the link leaves the directory', remedy: 'replace it by a file' })
  return entry.sizeBytes > revisionLimits.fileBytesMax
    ? err({ why: `it has more than ${revisionLimits.fileBytesMax / 2 ** 20} MiB`, remedy: largeFilesRemedy })
    : entry.read()
}

/** Reads a file that every machine of the cluster, and every user there, may see. */
export function readShareable(path: string, entry: SourceEntry): FileContent {
  const content = readContent(entry)
  if (!content.ok || entry.kind !== 'file') return content
  const secrets = isUnitSourcePath(path)
    ? 'store its secrets with "fleetctl secret set", and name them with Secret='
    : secretFileRemedy(path)
  if (holdsPrivateKey(content.value))
    return err({ why: 'it holds a private key, and every machine of the cluster could read it', remedy: secrets })
  if (entry.privateAt === undefined) return content
  return err({
    why: `${entry.privateAt === path ? 'it' : entry.privateAt} is private, but on the machines every user could read it`,
    remedy: `in the directory, ${secrets}; if it holds no secret, run "chmod o+rX ${entry.privateAt}"`,
  })
}

/** Stands for `${FLEET_FILES}` while Quadlet files are translated, so that it counts as an absolute path. */
export const pendingFileSetDirectory = fileSetDirectory('0'.repeat(64))

/** Replaces `${FLEET_FILES}`, also where its `$` is doubled for a shell. */
export const replaceFilesPlaceholder = (text: string, directory: string): string =>
  text.replace(/\$?\$\{FLEET_FILES\}/g, directory)

type FileContext = {
  readonly tree: SourceTree
  /** The directory on the machines at which the relative paths of Quadlet files start. It holds what is writable. */
  readonly place: string
  readonly collector: ReturnType<typeof createBlobCollector>
  readonly lineOf: LineFinder
  readonly problems: SourceProblem[]
}

/**
 * Gives each unit its file set: the paths of `File=`, and the relative paths of a Quadlet file. A relative path that a
 * unit mounts writable is data: it stays below `place`, and is seeded before each start.
 */
export function attachFiles(drafts: readonly Draft[], context: FileContext): readonly Draft[] {
  const data = drafts.flatMap(({ options }) =>
    findLocalData(options).flatMap(({ source = '' }) =>
      localPathsOf({ text: source.replaceAll(' ', '\\x20') }, context.place),
    ),
  )
  const isData = (path: string): boolean => data.some((each) => isPathWithin(path, each))
  return drafts.map((draft) => {
    const expand = (path: string) =>
      path.includes('%') ? expandUnitPath(context.tree, draft.name, path, instancesOf(draft, drafts)) : [path]
    return withFileSet(draft, isData, { ...context, expand })
  })
}

/** `expand` gives the paths that a path with specifiers means for the unit. */
type UnitContext = FileContext & { readonly expand: (path: string) => readonly string[] }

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

function withFileSet(draft: Draft, isData: (path: string) => boolean, context: UnitContext): Draft {
  const { place, collector, lineOf, problems } = context
  const text = replaceFilesPlaceholder(renderOptions(draft.options), pendingFileSetDirectory)
  const relative = isQuadletFile(draft.path) ? [...new Set(localPathsOf({ text }, place))] : []
  const { files: named, onFileChange } = readFleetSettings('', draft.options)
  const shipped = [...named, ...relative.filter((path) => !isData(path))]
  const before = problems.length
  const files = new Map(shipped.flatMap((path) => collect(draft, path, context)).map((file) => [file.path, file]))
  if (problems.length === before) problems.push(...checkReferences(draft, text, shipped, [...files.keys()], lineOf))
  problems.push(...shipped.flatMap((path) => checkIfEnvironmentFile(text, path, context)))
  const seeds = relative.filter(isData).flatMap((path) => collectSeeds(draft, path, context))
  if (seeds.length > 0) {
    const script = renderSeedScript(place, new Map(seeds))
    if (script.length > revisionLimits.fileBytesMax) {
      const message = 'the files in the writable volumes of this unit are too large'
      problems.push(errorAt(lineOf(draft, 'Volume=.'), message, `mount them with :ro, or ${largeFilesRemedy}`))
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
    problems.push(errorAt(lineOf(draft, 'File='), `${files.size} files are too many for a unit`, largeFilesRemedy))
  const fileSet = collector.add(manifest)
  const directory = fileSetDirectory(fileSet)
  const [head = '', ...tails] = isQuadletFile(draft.path) ? text.split(place) : [text]
  const moved = tails.map((tail) => {
    const [path] = localPathsOf({ text: `${place}${tail}` }, place)
    return `${path === undefined || isData(path) ? place : directory}${tail}`
  })
  const options = readOptionsOrEmpty([head, ...moved].join('').replaceAll(pendingFileSetDirectory, directory))
  const seeding = seeds.length === 0 ? [] : [`/bin/sh -e ${directory}/${seedScriptPath}`]
  return withLines(withFirstCommands({ ...draft, options }, seeding), 'X-Fleet', [`FileSet=${fileSet}`])
}

const isUnshipped = (name: string, parent: string): boolean => name === '.git' || (parent === '' && name[0] === '.')

/** The entries that travel with a relative path of a Quadlet file, in which `.` is the directory itself. */
export const walkShippedPath = (tree: SourceTree, named: string): readonly FoundEntry[] =>
  walkTree(tree, named === '.' ? '' : named, isUnshipped)

/** The mode and owner of a file or directory. */
export const attributesOf = (entry: SourceEntry | undefined) =>
  entry && 'attributes' in entry ? entry.attributes : undefined

/** The files and empty directories at a path that a unit names. */
function collect(draft: Draft, written: string, context: UnitContext): readonly FileEntry[] {
  const at = context.lineOf(draft, lineNaming(partsOf(written).at(-1)))
  return context.expand(written).flatMap((named) => collectPath(named, at, context))
}

const partsOf = (path: string): readonly string[] => path.split('/').filter((part) => part !== '' && part !== '.')

function collectPath(named: string, at: SourceLine, { tree, collector, problems }: UnitContext): readonly FileEntry[] {
  const found = walkTree(tree, partsOf(named).join('/'), isUnshipped)
  if (found.length === 0) {
    const remedy = /[%$]/.test(named)
      ? 'create the file of each instance; variables, and specifiers other than %n, %N, %p and %i, are not replaced here'
      : 'create it, correct the name, or name an absolute path of the machine'
    problems.push(errorAt(at, `${named} is not in the directory`, remedy))
  }
  return found.flatMap(({ path, entry }): readonly FileEntry[] => {
    if (entry.kind !== 'directory') return [collector.addSource({ path, entry }, at) ?? []].flat()
    if (path === '') return []
    return entry.names.every((name) => name === '.git') ? [{ path }] : []
  })
}

/** Warns of passwords in a shipped file, if the unit's text reads it as an env file. */
function checkIfEnvironmentFile(
  text: string,
  written: string,
  { tree, expand }: UnitContext,
): readonly SourceProblem[] {
  const named = text.match(/(?<=--env-file[ =]|^EnvironmentFile=-?)\/\S+/gm) ?? []
  if (!named.some((path) => path.endsWith(`/${written}`))) return []
  return expand(written).flatMap((path) => {
    const entry = tree.get(path)
    const content = entry && readShareable(path, entry)
    return content?.ok ? checkEnvironmentFile(path, decodeBytes(content.value)) : []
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
    const remedy = 'name them in [X-Fleet], such as File=app.conf'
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

/** The files and directories of a writable mount, with their modes and owners. */
function collectSeeds(draft: Draft, named: string, context: UnitContext): readonly (readonly [string, LocalFile])[] {
  const { tree, collector } = context
  const hashes = new Map(collect(draft, named, context).map(({ path, sha256 }) => [path, sha256]))
  const entries = context.expand(named).flatMap((path) => walkShippedPath(tree, path))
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
