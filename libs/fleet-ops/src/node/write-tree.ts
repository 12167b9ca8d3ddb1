/** Writes a directory that exists in memory to the disk. */
import { chmod, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { ensureDirectoryAsync } from '@cluster/fs'
import { errnoOf } from '@cluster/prelude/internal'
import type { SourceTree } from '@cluster/rollout'
import { attributesOf, walkTree } from '@cluster/rollout/internal'

/** Creates `target` whole or not at all, and returns the paths at its top. @throws the errors of the file system */
export async function writeTree(tree: SourceTree, target: string): Promise<readonly string[] | 'not-empty'> {
  const final = resolve(target)
  await ensureDirectoryAsync(dirname(final))
  const temporary = await mkdtemp(join(dirname(final), `.${basename(final)}.`))
  try {
    const found = walkTree(tree, '', () => false)
    for (const { path, entry } of found) {
      const content = entry.kind === 'file' ? entry.read() : undefined
      if (content?.ok === false) throw new Error(`${path}: ${content.error.why}`)
      await (content ? writeFile(join(temporary, path), content.value) : ensureDirectoryAsync(join(temporary, path)))
      // `apply` refuses files that other users may not read, so the umask must not count.
      await chmod(
        join(temporary, path),
        content ? (attributesOf(entry)?.mode ?? 0o644) : (attributesOf(entry)?.mode ?? 0o755) | 0o700,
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
