/** Names of files in a data directory. Three folders: `log`, `snapshots` and `lock`. */
import { join } from 'node:path'
import type { SnapshotPosition } from './payload.ts'

export const logDirectory = (directory: string): string => join(directory, 'log')
/** The first segment is built here, and the directory is then renamed to `log` atomically. */
export const temporaryLogDirectory = (directory: string): string => join(directory, 'log.tmp')
export const snapshotDirectory = (directory: string): string => join(directory, 'snapshots')

/** The names that this library creates in a data directory. */
export const dataDirectoryEntries: readonly string[] = ['log', 'log.tmp', 'snapshots', 'lock']

/** The file names of the preallocated spare segment: when it is ready, and while it is being zero-filled. */
export const spareSegmentFileName = 'spare'
export const spareSegmentTempFileName = 'spare.tmp'

const hex = (value: number): string => value.toString(16).padStart(16, '0')

/** `<number>-<first index>.log`, both as 16 hex digits, so that the names sort in log order. */
export const segmentName = (number: number, firstIndex: number): string => `${hex(number)}-${hex(firstIndex)}.log`
export const snapshotName = ({ index, term }: SnapshotPosition): string => `${hex(index)}-${hex(term)}.snapshot`

/** Returns undefined if the name is not a segment's. */
export function parseSegmentName(name: string): { readonly number: number; readonly firstIndex: number } | undefined {
  const found = /^([0-9a-f]{16})-([0-9a-f]{16})\.log$/.exec(name)
  return found === null ? undefined : { number: parseHex(found[1]), firstIndex: parseHex(found[2]) }
}

/** Returns undefined if the name is not a snapshot's. */
export function parseSnapshotName(name: string): SnapshotPosition | undefined {
  const found = /^([0-9a-f]{16})-([0-9a-f]{16})\.snapshot$/.exec(name)
  return found === null ? undefined : { index: parseHex(found[1]), term: parseHex(found[2]) }
}

/** Whether a file in the `log` directory is named like one that this library creates. */
export const isLogFileName = (name: string): boolean =>
  parseSegmentName(name) !== undefined ||
  name === spareSegmentFileName ||
  name === spareSegmentTempFileName ||
  name.endsWith('.broken')

const parseHex = (digits: string | undefined): number => Number.parseInt(digits ?? '', 16)
