/** Takes the user's files into a revision: small ones as blobs for the store, the others as large files. */
import { err, ok, type Result } from '@cluster/prelude'
import { holdsPrivateKey, isInstalledPackageFile, isUnitSourcePath } from '@cluster/unit-file/internal'
import { type FileEntry, revisionLimits } from '../revision.ts'
import { type ArchivedFile, archivePath, encodeArchive, shownPath, splitIntoArchives } from './archive.ts'
import { sha256Hex } from './encoding.ts'
import { type LargeFile, streamOfContent } from './large-file.ts'
import { errorAt, type SourceLine, type SourceProblem } from './problem.ts'
import { secretFileRemedy } from './secrets.ts'
import type { FileContent, FileRefusal, FoundEntry, SourceEntry, SourceTree } from './source-tree.ts'

type SourceFile = Extract<SourceEntry, { kind: 'file' }>

export type BlobCollector = ReturnType<typeof createBlobCollector>

/** The blobs and large files of a revision, and the user's files that they came from. */
export function createBlobCollector(tree: SourceTree, application: string, problems: SourceProblem[]) {
  const blobs = new Map<string, Uint8Array>()
  const largeFiles = new Map<string, LargeFile>()
  const sources = new Map<string, FileEntry>()
  const refused = new Set<string>()
  /** The archives of each directory, which several units may name. */
  const archives = new Map<string, readonly FileEntry[]>()
  let [totalBytes, archivedBytes] = [0, 0]
  const add = (bytes: Uint8Array): string => {
    const sha256 = sha256Hex(bytes)
    if (!blobs.has(sha256)) totalBytes += bytes.length
    blobs.set(sha256, bytes)
    return sha256
  }
  const isFull = (): boolean => totalBytes > revisionLimits.totalBytesMax
  const refuse = (path: string, at: SourceLine, { why, remedy }: FileRefusal): undefined => {
    refused.add(path)
    problems.push(errorAt(at, at.path === path ? why : `${path}: ${why}`, remedy))
  }
  const keep = (entry: FileEntry): FileEntry => {
    sources.set(entry.path, entry)
    return entry
  }

  function addLargeFile(path: string, entry: SourceFile, at: SourceLine): FileEntry | undefined {
    const found = digestShareable(tree, path, entry, application)
    if (!found.ok) return refuse(path, at, found.error)
    const [{ sha256, readAt }, { sizeBytes }] = [found.value, entry]
    if (!largeFiles.has(sha256)) largeFiles.set(sha256, { path, sizeBytes, at, readAt })
    return keep({ path, sha256, isExecutable: entry.isExecutable || undefined, sizeBytes })
  }

  /** Adds one of the user's files, or reports at the line `at` why it may not leave this computer. */
  function addSource({ path, entry }: FoundEntry, at: SourceLine): FileEntry | undefined {
    if (sources.has(path) || isFull()) return sources.get(path)
    if (entry.kind === 'file' && isLargeSource(entry)) return addLargeFile(path, entry, at)
    const content = readShareable(tree, path, entry, application)
    if (!content.ok) return refuse(path, at, content.error)
    const added = keep({ path, sha256: add(content.value), isExecutable: isExecutable(entry) })
    const tooMuch = `with ${path}, the small files (up to 1 MiB each) have more than ${revisionLimits.totalBytesMax / 2 ** 20} MiB`
    if (isFull())
      problems.push(errorAt(at, tooMuch, 'move the small files into a directory, and name that directory with File='))
    return added
  }

  function readArchived({ path, entry }: FoundEntry, at: SourceLine): ArchivedFile | undefined {
    const { archivedBytesMax } = revisionLimits
    if (entry.kind === 'directory') return { path }
    if (archivedBytes > archivedBytesMax) return undefined
    const content = readShareable(tree, path, entry, application)
    if (!content.ok) return refuse(path, at, content.error)
    archivedBytes += content.value.length
    if (archivedBytes <= archivedBytesMax) return { path, content: content.value, isExecutable: isExecutable(entry) }
    const why = `with this file, the small files (up to 1 MiB each) have more than ${archivedBytesMax / 2 ** 20} MiB`
    return refuse(path, at, {
      why,
      remedy: 'pack the small files into one archive, or put them into a container image',
    })
  }

  /** Adds the small files and empty directories below `directory` as archives. */
  function addArchives(directory: string, found: readonly FoundEntry[], at: SourceLine): readonly FileEntry[] {
    const addArchive = (files: readonly ArchivedFile[]): FileEntry => {
      const bytes = encodeArchive(files)
      const [sha256, sizeBytes] = [sha256Hex(bytes), bytes.length]
      // Encoded again for the upload, so that the client does not hold each file twice.
      const { readAt } = streamOfContent(() => ok(encodeArchive(files)))
      const entry = keep({ path: archivePath(directory, files), sha256, sizeBytes, isArchive: true })
      largeFiles.set(sha256, { path: shownPath(entry), sizeBytes, at, readAt })
      return entry
    }
    const read = () => found.flatMap((each) => readArchived(each, at) ?? [])
    const added = archives.get(directory) ?? splitIntoArchives(read()).map(addArchive)
    archives.set(directory, added)
    return added
  }

  return { blobs, largeFiles, sources, refused, isFull, add, addSource, addArchives }
}

export const isLargeSource = (entry: SourceEntry): boolean =>
  entry.kind === 'file' && entry.sizeBytes > revisionLimits.fileBytesMax

const isExecutable = (entry: SourceEntry): true | undefined =>
  (entry.kind === 'file' && entry.isExecutable) || undefined

/** Reads a file that is within the size limit of the store. */
export function readContent(entry: SourceEntry): FileContent {
  if (entry.kind === 'unusable') return err(entry)
  if (entry.kind !== 'file') return err({ why: 'the link leaves the directory', remedy: 'replace it by a file' })
  const remedy = 'only a file that a unit names with File=, or mounts with :ro, may be larger'
  return entry.sizeBytes > revisionLimits.fileBytesMax
    ? err({ why: `it has more than ${revisionLimits.fileBytesMax / 2 ** 20} MiB`, remedy })
    : entry.read()
}

/**
 * Reads a file that every machine of the cluster, and every user there, may see.
 *
 * @param application for the remedy; a placeholder if the file belongs to none yet
 */
export function readShareable(tree: SourceTree, path: string, entry: SourceEntry, application = 'APP'): FileContent {
  const content = readContent(entry)
  if (!content.ok || entry.kind !== 'file') return content
  const refusal = refuseToShare(tree, application, path, entry, holdsPrivateKey(content.value))
  return refusal === undefined ? content : err(refusal)
}

/** Hashes a large file, by the rules of {@link readShareable}. */
function digestShareable(
  tree: SourceTree,
  path: string,
  entry: SourceFile,
  application: string,
): Result<Pick<LargeFile, 'readAt'> & { readonly sha256: string }, FileRefusal> {
  const { largeFileBytesMax } = revisionLimits
  if (entry.sizeBytes > largeFileBytesMax)
    return err({ why: `it has more than ${largeFileBytesMax / 2 ** 30} GiB`, remedy: 'split it, or compress it' })
  const { digest, readAt } = entry.stream ?? streamOfContent(entry.read)
  const found = digest()
  if (!found.ok) return found
  const refusal = refuseToShare(tree, application, path, entry, found.value.holdsPrivateKey)
  return refusal === undefined ? ok({ sha256: found.value.sha256, readAt }) : err(refusal)
}

function refuseToShare(
  tree: SourceTree,
  application: string,
  path: string,
  { privateAt }: SourceFile,
  hasKey: boolean,
): FileRefusal | undefined {
  const secrets = isUnitSourcePath(path)
    ? 'store its secrets with "fleetctl secret set", and name them with Secret='
    : secretFileRemedy(application, path)
  if (hasKey && !isInstalledPackageFile(tree, path))
    return { why: 'it holds a private key, and every machine of the cluster could read it', remedy: secrets }
  if (privateAt === undefined) return undefined
  return {
    why: `${privateAt === path ? 'it' : privateAt} is private, but on the machines every user could read it`,
    remedy: `in the directory, ${secrets}; if it holds no secret, run "chmod o+rX ${privateAt}"`,
  }
}
