/** What is mounted on this host. */
import { readFileSync } from 'node:fs'
import { runOrThrow } from './command.ts'

/** Each mount point, with its device as `MAJOR:MINOR`, in the order of mounting. */
export const readMounts = (): readonly { readonly place: string; readonly device: string }[] =>
  readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
    .flatMap(([, , device, , place]) => (device && place ? [{ place, device }] : []))

/** Whether something is mounted at exactly this place. */
export const isMounted = (place: string): boolean => readMounts().some((mount) => mount.place === place)

/** Unmounts everything below the folder. */
export async function unmountBelow(folder: string): Promise<void> {
  for (const { place } of readMounts().toReversed()) {
    if (place.startsWith(`${folder}/`)) await runOrThrow('umount', [place])
  }
}
