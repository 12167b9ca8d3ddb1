/**
 * Finds the host's own unit files. systemd searches its load path in order, for an instance first under its name and
 * then under its template's. Rules: systemd.unit(5), "Unit File Load Path".
 */

import { existsSync } from 'node:fs'
import { lstat, readFile, realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { templateOf } from '@cluster/unit-file/internal'

/** A file in systemd's load path that occupies a unit name: a unit file, an alias or a mask. */
export type HostUnitFile = { readonly path: string; readonly isMask: boolean }

/**
 * Finds the host's file for a unit name. Returns undefined if the name is free.
 *
 * @param folders systemd's load path, highest priority first
 * @param ownPath our file of that name; symlinks to it are ignored
 */
export async function findHostUnitFile(
  name: string,
  { folders, ownPath }: { readonly folders: readonly string[]; readonly ownPath: string },
): Promise<HostUnitFile | undefined> {
  for (const candidate of new Set([name, templateOf(name) ?? name])) {
    for (const folder of folders) {
      const path = join(folder, candidate)
      const target = await resolveSymlinks(path)
      if (target !== undefined && target !== ownPath) return { path, isMask: await isMask(target) }
    }
  }
  return undefined
}

/**
 * Whether this is a slice that systemd creates on demand, without a file, as soon as a unit runs in it. Such a name is
 * not taken: a file loaded later supplies its settings. The special slices of systemd.special(7) are excluded.
 */
export const isImplicitSlice = (name: string): boolean =>
  name.endsWith('.slice') && !/^(?:-|(?:system|user|machine)(?:-.*)?)\.slice$/.test(name)

/** The `SourcePath=` of a unit file that a generator has written; undefined for other files, or if the source is gone. */
export async function findGeneratorSource(path: string): Promise<string | undefined> {
  if (!path.startsWith('/run/systemd/generator')) return undefined
  const source = /^SourcePath=(\/.*)$/m.exec(await readFile(path, 'utf8').catch(() => ''))?.[1]
  return source !== undefined && existsSync(source) ? source : undefined
}

/** Resolves symlinks. Returns undefined for a missing file or a dangling link. */
export const resolveSymlinks = (path: string): Promise<string | undefined> => realpath(path).catch(() => undefined)

async function isMask(path: string): Promise<boolean> {
  if (path === '/dev/null') return true
  const { size } = await lstat(path)
  return size === 0 && basename(path).includes('.')
}
