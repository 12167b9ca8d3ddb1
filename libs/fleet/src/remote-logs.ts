/**
 * Reads unit logs from other machines through the store, so that machines need no direct connection. One machine writes
 * a request key and the other writes a reply key. Both have a short TTL, and replies lie beside the registry's prefix,
 * where no machine watches.
 */

import type { FleetLogLine } from '@cluster/fleet-api'
import { describeError } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'
import * as v from 'valibot'
import type { ControllerContext } from './controller.ts'
import { FleetError } from './errors.ts'
import {
  absentIfInvalid,
  caseInsensitiveObjectSchema,
  nonNegativeIntegerSchema,
  parseStoredJson,
  sanitizedLineSchema,
} from './registry/stored-value.ts'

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

export type RemoteLogs = ReturnType<typeof createRemoteLogs>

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

const querySchema = caseInsensitiveObjectSchema({
  unit: sanitizedLineSchema,
  lines: nonNegativeIntegerSchema,
  afterMs: absentIfInvalid(v.number()),
})

const logLineSchema = v.object({
  timeMs: v.fallback(v.number(), 0),
  message: v.fallback(v.string(), ''),
  program: v.optional(sanitizedLineSchema),
  pid: v.optional(nonNegativeIntegerSchema),
  priority: v.optional(nonNegativeIntegerSchema),
})
/** The reply is untrusted, like every value in the store. */
const answerSchema = caseInsensitiveObjectSchema({
  lines: absentIfInvalid(v.array(v.fallback(logLineSchema, { timeMs: 0, message: '' }))),
  problem: sanitizedLineSchema,
})

/** Serves other machines' requests for the logs of this one, and makes such requests. */
export function createRemoteLogs(context: ControllerContext, readLog: ReadLog) {
  const { kv, keyspace, observed, clock, random } = context
  const { machine } = context.here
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
    const query = parseStoredJson(querySchema, question?.value ?? '')
    if (!query.ok) return
    const value = await readHere({ ...query.value, lines: Math.min(query.value.lines, logLinesMax) }).then(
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
    /** @throws FleetError `fleet/no-log` when the machine does not answer, or cannot read its log */
    async read(from: string, query: LogQuery, signal: AbortSignal): Promise<readonly FleetLogLine[]> {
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
  const answer = parseStoredJson(answerSchema, value)
  if (answer.ok && answer.value.lines !== undefined) return answer.value.lines
  throw cannotRead(unit, machine, answer.ok ? answer.value.problem : answer.error.message)
}

const cannotRead = (unit: string, machine: string, why: string): FleetError =>
  new FleetError('fleet/no-log', `machine ${machine} cannot read the log of ${unit}: ${why}`)
