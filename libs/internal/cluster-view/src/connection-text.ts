/** The state of the connection in words. */

import { formatAge } from '@cluster/fleet-ops/internal'
import type { Connection } from './connection.ts'
import { toSentences } from './text.ts'

/** For a status line. */
export const connectionWords: Readonly<Record<Connection['kind'], string>> = {
  loading: 'Connecting',
  live: 'Live',
  paused: 'Catching up',
  'store-away': 'The store is unavailable',
  disconnected: 'No connection',
  refused: 'Not signed in',
}

/** The warning above data that is not live. `staleness` is absent if there never was any data. */
export function describeConnectionProblem(connection: Extract<Connection, { lines: unknown }>, nowMs: number) {
  const { kind, lines, lastLiveAtMs } = connection
  return {
    title: `${connectionWords[kind]}.`,
    staleness:
      lastLiveAtMs === undefined
        ? undefined
        : `The data is ${formatAge(nowMs - lastLiveAtMs)} old, and actions are disabled.`,
    detail: toSentences(lines).join(' '),
  }
}
