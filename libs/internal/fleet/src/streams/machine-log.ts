/** Reads the log of one machine on a stream. */
import type { MergedLogLine } from '@cluster/fleet-api'
import type { MessageSocket } from '@cluster/http'
import type { Clock } from '@cluster/prelude'
import { FleetError } from '../errors.ts'
import type { StreamHub } from './hub.ts'
import { logReplySchema } from './log-lines.ts'
import { type RequestOf, receiveReply } from './protocol.ts'

export type LogReader = {
  readonly streams: StreamHub
  readonly clock: Pick<Clock, 'sleep'>
  readonly nowMs: () => number
  readonly user: string
  /** Whether the user may read lines whose secrets can no longer be masked. */
  readonly isAdmin?: boolean
  /** Awaited before each batch. */
  readonly nextTurn: () => Promise<void>
}

type Batches = AsyncIterable<readonly MergedLogLine[]>

export type PastLines = {
  /** The time up to which the lines go, by the machine's clock. */
  readonly endMs: number
  /** How many lines follow, if a number was asked for. */
  readonly count: number
  /** Oldest first. */
  readonly batches: Batches
}

/** Half the resolution of the journal's times, which turns "after" into "since" despite rounding. */
export const epsilonMs = 0.0005

/** @throws FleetError `fleet/stream`; so do the batches */
export async function readPastLines(
  reader: LogReader,
  machine: string,
  query: RequestOf<'read-log'>,
  signal: AbortSignal,
): Promise<PastLines> {
  const socket = await reader.streams.open(machine, { kind: 'read-log', ...query, isAdmin: reader.isAdmin }, signal)
  try {
    const start = await receiveReply(socket, logReplySchema)
    if (start.kind !== 'start') throw new FleetError('fleet/stream', 'its fleetd has sent an invalid message')
    const count = Math.min(start.count, query.lines ?? 0)
    return { endMs: start.endMs, count, batches: receiveLines(reader, machine, query.units, socket) }
  } catch (error) {
    socket.close()
    throw error
  }
}

/** Yields lines as they appear. It may end at any time, and the caller then calls it again. Errors as `readPastLines`. */
export async function* followLines(
  reader: LogReader,
  machine: string,
  query: RequestOf<'follow-log'>,
  signal: AbortSignal,
): Batches {
  const socket = await reader.streams.open(machine, { kind: 'follow-log', ...query, isAdmin: reader.isAdmin }, signal)
  yield* receiveLines(reader, machine, query.units, socket)
}

async function* receiveLines(reader: LogReader, machineId: string, units: readonly string[], socket: MessageSocket) {
  const asked = new Set(units)
  try {
    for (;;) {
      const reply = await receiveReply(socket, logReplySchema)
      if (reply.kind !== 'lines') return
      await reader.nextTurn()
      // A machine speaks only for itself, and only of the units that it was asked for.
      yield reply.lines.filter(({ unit }) => asked.has(unit)).map((line) => Object.assign(line, { machineId }))
    }
  } finally {
    socket.close()
  }
}
