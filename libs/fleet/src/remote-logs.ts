/**
 * Reads unit logs from other machines through the store, so that machines need no direct connection. One machine writes
 * a request key and the other writes a reply key. Both have a short TTL, and replies lie beside the registry's prefix,
 * where no machine watches.
 */
import type { FleetLogLine } from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import { type Clock, describeError, type Random } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'
import { FleetError } from './errors.ts'
import type { ObservedCluster } from './observed-cluster.ts'
import type { Keyspace } from './registry/keyspace.ts'
import { asObject, readFields, sanitizeCount, sanitizeLine } from './registry/stored-value.ts'

export type LogQuery = {
  readonly unit: string
  /** Number of most recent lines, at most `logLinesMax`. */
  readonly lines: number
  /** Return only lines newer than this time, in milliseconds since 1970. */
  readonly afterMs?: number | undefined
}

/** Reads the log of a unit of this machine, oldest first. */
export type ReadLog = (query: {
  readonly unit: string
  readonly lines: number
  readonly sinceMs?: number
}) => AsyncIterable<JournalEntry>

export type RemoteLogs = {
  /** @throws FleetError `fleet/no-log` when the machine does not answer, or cannot read its log */
  readonly read: (machine: string, query: LogQuery, signal: AbortSignal) => Promise<readonly FleetLogLine[]>
}

export const logLinesMax = 1000
/** Longer messages are truncated. If the reply would exceed `answerLengthMax`, the oldest lines are dropped. */
const messageLengthMax = 4096
const answerLengthMax = 200_000

const answerTtlSeconds = 30
/** Limit of concurrent journal reads. Further requests get no reply. */
const answersAtOnceMax = 8
/** Shorter than the timeout of API clients, so that they get an error with the reason. */
const answerTimeoutMs = 8000
const pollIntervalMs = 50

export type RemoteLogsOptions = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly machine: string
  readonly observed: Pick<ObservedCluster, 'onChange'>
  readonly readLog: ReadLog
  readonly clock: Clock
  readonly random: Random
}

export function createRemoteLogs({
  kv,
  keyspace,
  machine,
  observed,
  readLog,
  clock,
  random,
}: RemoteLogsOptions): RemoteLogs {
  const readHere = async ({ unit, lines, afterMs }: LogQuery): Promise<readonly FleetLogLine[]> => {
    const found: FleetLogLine[] = []
    const since = afterMs === undefined ? {} : { sinceMs: afterMs }
    for await (const { timeMs, message, pid, program, priority } of readLog({ unit, lines, ...since })) {
      if (afterMs === undefined || timeMs > afterMs) {
        found.push({ timeMs, message: message.slice(0, messageLengthMax), pid, program, priority })
      }
    }
    let length = 0
    const kept = found.toReversed().findIndex((line) => {
      length += JSON.stringify(line).length
      return length > answerLengthMax
    })
    return kept < 0 ? found : found.slice(-kept)
  }

  /** Replies to another machine's request. */
  const answer = async (id: string): Promise<void> => {
    const question = await kv.get(keyspace.logQuestion(machine, id))
    const fields = question === undefined ? undefined : readFields(question.value)
    if (fields?.ok !== true) return
    const [unit, lines, afterMs] = [
      sanitizeLine(fields.value.get('unit')),
      sanitizeCount(fields.value.get('lines')),
      fields.value.get('afterms'),
    ]
    const after = typeof afterMs === 'number' ? afterMs : undefined
    const value = await readHere({ unit, lines: Math.min(lines, logLinesMax), afterMs: after }).then(
      (found) => JSON.stringify({ lines: found }),
      (error: unknown) => JSON.stringify({ problem: describeError(error).join(': ') }),
    )
    await kv.put(keyspace.logAnswer(id), value, { ttlSeconds: answerTtlSeconds })
  }

  let atWork = 0
  observed.onChange(({ keys }) => {
    for (const meaning of keys) {
      if (meaning.kind !== 'log-question' || meaning.machine !== machine || atWork >= answersAtOnceMax) continue
      atWork += 1
      // Errors are ignored: the requesting machine times out and reports that.
      void answer(meaning.id)
        .catch(() => undefined)
        .finally(() => {
          atWork -= 1
        })
    }
  })

  return {
    async read(from, query, signal) {
      if (from === machine) {
        return await readHere(query).catch((error: unknown) => {
          throw cannotRead(query.unit, machine, describeError(error).join(': '))
        })
      }
      const id = `${Math.floor(random.next() * 1e15).toString(36)}${clock.nowMs().toString(36)}`
      const { unit, lines, afterMs } = query
      const question = JSON.stringify({ unit, lines, afterMs })
      await kv.put(keyspace.logQuestion(from, id), question, { ttlSeconds: answerTtlSeconds, signal })
      const untilMs = clock.monotonicMs() + answerTimeoutMs
      while (clock.monotonicMs() < untilMs && !signal.aborted) {
        await clock.sleep(pollIntervalMs, signal)
        const found = await kv.get(keyspace.logAnswer(id), signal)
        if (found !== undefined) return readAnswer(found.value, unit, from)
      }
      throw new FleetError('fleet/no-log', `machine ${from} does not answer`, {
        hint: 'it is lost, or runs a fleetd that cannot be asked for logs: use ssh',
      })
    },
  }
}

function readAnswer(value: string, unit: string, machine: string): readonly FleetLogLine[] {
  const fields = readFields(value)
  const lines = fields.ok ? fields.value.get('lines') : undefined
  if (!Array.isArray(lines)) {
    throw cannotRead(unit, machine, fields.ok ? sanitizeLine(fields.value.get('problem')) : fields.error.message)
  }
  // The reply is untrusted, like every value in the store.
  return lines.map((line: unknown) => {
    const { timeMs, message, program, pid, priority } = asObject(line)
    return {
      timeMs: typeof timeMs === 'number' ? timeMs : 0,
      message: typeof message === 'string' ? message : '',
      program: program === undefined ? undefined : sanitizeLine(program),
      pid: pid === undefined ? undefined : sanitizeCount(pid),
      priority: priority === undefined ? undefined : sanitizeCount(priority),
    }
  })
}

const cannotRead = (unit: string, machine: string, why: string): FleetError =>
  new FleetError('fleet/no-log', `machine ${machine} cannot read the log of ${unit}: ${why}`)
