/**
 * Which unit names does the machine have already? systemd looks for a name in its folders one after the other, and for an
 * instance also for its template. Rules: systemd.unit(5), "Unit File Load Path".
 */
import { lstat, realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { parseUnitName, templateName } from '@cluster/unit-file'

/** A file that gives a name its meaning: a unit file, another name of one, or a mask. */
export type HostUnitFile = { readonly path: string; readonly isMask: boolean }

/**
 * The machine's own file for a name; undefined when the name is free.
 *
 * @param folders systemd's, the one that counts first
 * @param ownPath our file of that name: links to it are ours
 */
export async function findHostUnitFile(
  name: string,
  { folders, ownPath }: { readonly folders: readonly string[]; readonly ownPath: string },
): Promise<HostUnitFile | undefined> {
  const parts = parseUnitName(name)
  const template = parts.ok && parts.value.kind === 'instance' ? templateName(parts.value) : undefined
  for (const candidate of template === undefined ? [name] : [name, template]) {
    for (const folder of folders) {
      const path = join(folder, candidate)
      const target = await targetOf(path)
      if (target !== undefined && target !== ownPath) return { path, isMask: await isMask(target) }
    }
  }
  return undefined
}

/**
 * Whether systemd has units of that name without a file because others need them: slices are there as soon as something
 * runs in them, and take their settings from a file that comes later. Not so the machine's own, systemd.special(7).
 */
export const isImplicitSlice = (name: string): boolean =>
  name.endsWith('.slice') && !/^(?:-|(?:system|user|machine)(?:-.*)?)\.slice$/.test(name)

/** When our file got its link in systemd's folders, in milliseconds since 1970; 0 for a file without one. */
export async function linkTime(
  name: string,
  { folders, ownPath }: { readonly folders: readonly string[]; readonly ownPath: string },
): Promise<number> {
  for (const folder of folders) {
    const path = join(folder, name)
    if ((await targetOf(path)) === ownPath) return (await lstat(path)).ctimeMs
  }
  return 0
}

/** Where a path leads; undefined when nothing is there, or a link that leads nowhere. */
export async function targetOf(path: string): Promise<string | undefined> {
  try {
    return await realpath(path)
  } catch {
    return undefined
  }
}

async function isMask(path: string): Promise<boolean> {
  if (path === '/dev/null') return true
  const { size } = await lstat(path)
  return size === 0 && basename(path).includes('.')
}
