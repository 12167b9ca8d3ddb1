/** Reads the log of one machine: on a stream, or through the store if the machine has no link to this one. */
import type { MergedLogLine } from '@cluster/fleet-api'
import type { MessageSocket } from '@cluster/http'
import type { Clock } from '@cluster/prelude'
import { createChannel } from '@cluster/prelude'
import { FleetError } from '../errors.ts'
import type { Registry } from '../registry/registry.ts'
import { logLinesMax, type RemoteLogs } from '../remote-logs.ts'
import type { StreamHub } from './hub.ts'
import { compileLogFilter, logReplySchema } from './log-lines.ts'
import { type RequestOf, receiveReply } from './protocol.ts'

export type LogReader = {
  readonly streams: StreamHub
  readonly logs: RemoteLogs
  readonly registry: Pick<Registry, 'readMachine'>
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
  /** The time up to which the lines go, by the machine's clock if it has a link. */
  readonly endMs: number
  /** How many lines follow, if a number was asked for. */
  readonly count: number
  /** Oldest first. After the last, it throws if older lines are missing. */
  readonly batches: Batches
}

/** Half the resolution of the journal's times, which turns "after" into "since" despite rounding. */
export const epsilonMs = 0.0005
/** A machine answers at once if too many requests through the store are held. */
const storePauseMs = 1000

/** @throws FleetError `fleet/stream`, `fleet/no-log`; so do the batches */
export async function readPastLines(
  reader: LogReader,
  machine: string,
  query: RequestOf<'read-log'>,
  signal: AbortSignal,
): Promise<PastLines> {
  if (!reader.streams.reaches(machine)) return await readThroughStore(reader, machine, query, signal)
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
  if (!reader.streams.reaches(machine)) return yield* followThroughStore(reader, machine, query, signal)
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

async function requireUp({ registry }: LogReader, machine: string, signal: AbortSignal): Promise<void> {
  if ((await registry.readMachine(machine, signal)) === undefined) throw new FleetError('fleet/no-log', 'it is not up')
}

async function readThroughStore(
  reader: LogReader,
  machineId: string,
  query: RequestOf<'read-log'>,
  signal: AbortSignal,
): Promise<PastLines> {
  await requireUp(reader, machineId, signal)
  const { units, invocation, sinceMs, untilMs, grep, priority, lines: wanted = Number.POSITIVE_INFINITY } = query
  const askedAtMs = reader.nowMs()
  const isFiltered = [untilMs, grep, priority].some((filter) => filter !== undefined)
  // At least one line, because its time tells where new lines begin.
  const lines = isFiltered ? logLinesMax : Math.min(Math.max(wanted, 1), logLinesMax)
  const afterMs = sinceMs === undefined ? undefined : sinceMs - epsilonMs
  const read = async (unit: string) =>
    (await reader.logs.read(machineId, { unit, invocation, lines, afterMs }, reader.user, signal)).map((line) => ({
      ...line,
      unit,
      machineId,
    }))
  const logs = await Promise.all(units.map(read))
  const all = logs.flat().sort((one, other) => one.timeMs - other.timeMs)
  const matching = all.filter(compileLogFilter(query))
  const kept = matching.slice(Math.max(0, matching.length - wanted))
  async function* batches() {
    for (let at = 0; at < kept.length; at += logLinesMax) yield kept.slice(at, at + logLinesMax)
    if (kept.length < wanted && logs.some(({ length }) => length === logLinesMax))
      throw new FleetError(
        'fleet/no-log',
        `it has no stream connection, and gives only the last ${logLinesMax} lines of a unit`,
      )
  }
  return { endMs: all.at(-1)?.timeMs ?? askedAtMs, count: kept.length, batches: batches() }
}

/** Ends when the machine has a link. */
async function* followThroughStore(
  reader: LogReader,
  machineId: string,
  query: RequestOf<'follow-log'>,
  signal: AbortSignal,
): Batches {
  await requireUp(reader, machineId, signal)
  const { logs, streams, clock, user } = reader
  const isWanted = compileLogFilter(query)
  const batches = createChannel<readonly MergedLogLine[]>()
  const poll = async (unit: string): Promise<void> => {
    let afterMs = (query.sinceMs ?? 0) - epsilonMs
    for (; !signal.aborted && !streams.reaches(machineId); await clock.sleep(storePauseMs, signal)) {
      const lines = await logs.follow(machineId, { unit, lines: logLinesMax, afterMs }, user, signal)
      afterMs = lines.at(-1)?.timeMs ?? afterMs
      await batches.send(lines.filter(isWanted).map((line) => ({ ...line, unit, machineId })))
    }
  }
  const polling = Promise.all(query.units.map(poll))
  polling.then(batches.close, batches.close)
  try {
    yield* batches
    await polling
  } finally {
    batches.close()
  }
}
