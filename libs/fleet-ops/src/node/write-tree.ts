/** Writes a directory that exists in memory to the disk. */
import { chmod, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { ensureDirectoryAsync } from '@cluster/fs'
import { errnoOf } from '@cluster/prelude'
import type { SourceEntry, SourceTree } from '@cluster/rollout'
import { attributesOf, streamOfContent, walkTree } from '@cluster/rollout'
import { FleetOpsError } from '../errors.ts'

/**
 * Creates `target` whole or not at all, and returns the paths at its top. It writes no link, and nothing outside `target`.
 *
 * @throws FleetOpsError `fleet-ops/invalid-unit` for a path with `..`; the errors of the file system
 */
export async function writeTree(tree: SourceTree, target: string): Promise<readonly string[] | 'not-empty'> {
  const found = walkTree(tree, '', () => false)
  const outside = found.find(({ path }) => path.split(/[/\\]/).includes('..'))
  if (outside !== undefined)
    throw new FleetOpsError('fleet-ops/invalid-unit', `the path ${outside.path} may leave the directory`, {
      hint: 'use a name without ".."',
    })
  const final = resolve(target)
  await ensureDirectoryAsync(dirname(final))
  const temporary = await mkdtemp(join(dirname(final), `.${basename(final)}.`))
  try {
    for (const { path, entry } of found) {
      const isFile = entry.kind === 'file'
      await (isFile
        ? writeFile(join(temporary, path), chunksOf(path, entry))
        : ensureDirectoryAsync(join(temporary, path)))
      // `apply` refuses files that other users may not read, so the umask must not count.
      await chmod(
        join(temporary, path),
        // The copy belongs to the caller, so it must not be setuid.
        isFile ? (attributesOf(entry)?.mode ?? 0o644) & 0o777 : (attributesOf(entry)?.mode ?? 0o755) | 0o700,
      )
    }
    await rename(temporary, final)
    return found.flatMap(({ path }) => (/^[^/]+$/.test(path) ? join(target, path) : []))
  } catch (error) {
    await rm(temporary, { recursive: true, force: true })
    if (['ENOTEMPTY', 'EEXIST', 'ENOTDIR'].includes(errnoOf(error) ?? '')) return 'not-empty'
    throw error
  }
}

const chunkBytes = 1024 * 1024

/** A chunk is valid only until the next is asked for. */
function* chunksOf(path: string, { sizeBytes, read, stream = streamOfContent(read) }: SourceEntry & { kind: 'file' }) {
  const buffer = new Uint8Array(Math.min(chunkBytes, sizeBytes))
  for (let offset = 0; offset < sizeBytes; offset += chunkBytes) {
    const chunk = buffer.subarray(0, sizeBytes - offset)
    const refusal = stream.readAt(offset, chunk)
    if (refusal !== undefined) throw new Error(`${path}: ${refusal.why}`)
    yield chunk
  }
}
