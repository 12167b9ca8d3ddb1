/** Reads a bounded number of lines of one unit on one machine, for a reply that is not a stream. */
import type { FleetLogLine } from '@cluster/fleet-api'
import { FleetError } from '../errors.ts'
import { epsilonMs, followLines, type LogReader, readPastLines } from './machine-log.ts'

type LogQuery = {
  readonly unit: string
  /** Return only the lines of this run. */
  readonly invocation?: string | undefined
  /** Number of most recent lines, at most `logLinesMax`. */
  readonly lines: number
  /** Return only lines newer than this time, in milliseconds since the Unix epoch. */
  readonly afterMs?: number | undefined
  readonly follow: boolean
}

export const logLinesMax = 1000
/** Longer messages are truncated. */
const messageLengthMax = 4096
/** Shorter than the timeout of API clients. */
const followWaitMs = 20_000
const admitRetryMs = 100

/**
 * Reads the last lines. With `follow`, it waits up to 20 s for one if there is none.
 *
 * @throws FleetError `fleet/stream`
 */
export async function readRecentLines(
  given: LogReader,
  machine: string,
  { unit, invocation, lines, afterMs, follow }: LogQuery,
  signal: AbortSignal,
): Promise<readonly FleetLogLine[]> {
  const { streams, user, clock } = given
  const ended = new AbortController()
  for (const cause of [signal, streams.closed])
    cause.addEventListener('abort', () => ended.abort(), { signal: ended.signal })
  void clock.sleep(followWaitMs, ended.signal).then(() => ended.abort())
  let admitted = streams.admitReader(user)
  // Such reads are short, so one that finds the user's others in progress waits for them.
  for (; admitted === undefined && !ended.signal.aborted; admitted = streams.admitReader(user))
    await clock.sleep(admitRetryMs, ended.signal)
  if (admitted === undefined) throw new FleetError('fleet/stream', `user ${user} reads too many logs at once`)
  const reader = { ...given, streams: { ...streams, open: admitted.open } }
  const query = { units: [unit], invocation, sinceMs: afterMs === undefined ? undefined : afterMs + epsilonMs }
  const found: FleetLogLine[] = []
  const collect = (batch: readonly FleetLogLine[]): void => {
    // The clone lets go of the whole message, which a slice would keep in memory.
    for (const line of batch.slice(0, lines - found.length))
      found.push({ ...line, message: structuredClone(line.message.slice(0, messageLengthMax)) })
  }
  try {
    const { batches, endMs } = await readPastLines(reader, machine, { ...query, lines }, ended.signal)
    for await (const batch of batches) collect(batch)
    if (found.length > 0 || !follow) return found
    const news = followLines(reader, machine, { ...query, sinceMs: endMs + epsilonMs }, ended.signal)
    // The client goes on after the time of the last line, so it must get all lines that have this time: read them again.
    const hasNews = await news[Symbol.asyncIterator]()
      .next()
      .then(
        ({ done }) => !done,
        () => false,
      )
    if (!hasNews) return []
    await reader.clock.sleep(1, ended.signal)
    for await (const batch of (await readPastLines(reader, machine, { ...query, lines }, ended.signal)).batches)
      collect(batch)
    return found
  } finally {
    ended.abort()
    admitted.release()
  }
}
