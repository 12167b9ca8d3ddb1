/**
 * Cluster and member IDs are derived from settings, so members with empty disks can found a second cluster with the same
 * IDs. The incarnation tells the two apart. It is taken from the first command in the log, whose origin is random, so
 * all members agree on it without an entry of its own. A forced new cluster begins another history too, so it forks
 * the incarnation.
 */

import { randomBytes } from 'node:crypto'

/** The incarnation of a member's log, for `extra` in the identity of a new log. See transport/peer-logs.ts. */
export const newLogIncarnation = (): string => randomBytes(8).toString('hex')

/** The time of the first command in whole milliseconds, a dash, and its origin in hex. */
export const incarnationOf = (origin: number, timeMs: number): string => `${Math.floor(timeMs)}-${origin.toString(16)}`

/** The incarnation of the founding, without the suffix of a forced new cluster. */
export const foundingOf = (incarnation: string): string => incarnation.replace(/\+.*/, '')

/** The incarnation of the founding, a plus, and in hex the origin of the process that forces a new cluster. */
export const forkIncarnation = (incarnation: string | undefined, origin: number): string =>
  `${foundingOf(incarnation ?? incarnationOf(0, 0))}+${origin.toString(16)}`

export const isFoundedBefore = (incarnation: string, other: string): boolean =>
  Number.parseInt(incarnation, 10) < Number.parseInt(other, 10)
