/**
 * Reads unit logs through the store, from machines that have no link to this one (see `streams/`). One machine writes
 * a request key and the other writes a reply key. Both have a short TTL, and replies lie beside the registry's prefix,
 * where no machine watches. A request that follows a log is a long poll: its reply is held until there is a new line.
 */

import type { FleetLogLine } from '@cluster/fleet-api'
import { invocationPattern } from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import { type Clock, describeError, getOrCreate, isClusterError, type Random } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'
import * as v from 'valibot'
import { FleetError } from './errors.ts'
import type { ObservedCluster } from './observed-cluster.ts'
import { logTtlSeconds } from './registry/keys.ts'
import type { Keyspace } from './registry/keyspace.ts'
import {
  absentIfInvalid,
  agentValueLimits,
  caseInsensitiveObjectSchema,
  nonNegativeIntegerSchema,
  parseStoredJson,
  sanitizedLineSchema,
  sanitizeLine,
  utf8Length,
} from './registry/stored-value.ts'
import { createSemaphore, type Semaphore, withPermit } from './semaphore.ts'

export type LogQuery = {
  readonly unit: string
  /** Return only the lines of this run. */
  readonly invocation?: string | undefined
  /** Number of most recent lines, at most `logLinesMax`. */
  readonly lines: number
  /** Return only lines newer than this time, in milliseconds since the Unix epoch. */
  readonly afterMs?: number | undefined
}

/** A query whose reply is held for up to `waitMs` while there is no line. */
type HeldLogQuery = LogQuery & { readonly waitMs?: number | undefined }

/** Reads the log of a unit of this machine, oldest first. */
export type ReadLog = (query: {
  readonly unit: string
  readonly invocationId?: string | undefined
  readonly lines: number
  readonly sinceMs?: number
}) => AsyncIterable<JournalEntry>

export type RemoteLogs = ReturnType<typeof createRemoteLogs>

/** What stands in the place of a line that may have a secret which the machine no longer knows. */
export const withheldText = '[withheld: it may show a secret that can no longer be masked]'

export const logLinesMax = 1000
/** Longer messages are truncated. If the reply would exceed `linesBytesMax`, the oldest lines are dropped. */
export const messageLengthMax = 4096
const linesBytesMax = agentValueLimits.logAnswerBytesMax - '{"lines":[]}'.length

/** Limit of open requests to one machine. Each is a key in the registry, and an agent may ask for its own log. */
const questionsAtOnceMax = 64
/** Limit of concurrent journal reads. Further requests queue, and beyond `questionsAtOnceMax` get no reply. */
const readsAtOnceMax = 8
/** Limit of one caller's requests to one machine that are not held. Further ones queue, and so leave room for others. */
const readsPerCallerMax = 4
/** Shorter than the timeout of API clients, so that they get an error with the reason. */
const answerTimeoutMs = 8000
const pollIntervalMs = 50
/** With `answerTimeoutMs`, less than the TTL of a request: an agent may reply only while that key exists. */
export const followWaitMs = 20_000
/** While a reply is held, the store is read for it this often. */
const heldPollIntervalMs = 500
/** Limits of held requests; further ones are answered at once. */
const [heldPerCallerMax, heldPerMachineMax] = [16, 32]
/** For a held request, the machine reads its own log this often. That does not touch the store. */
const rereadMs = 1000

const querySchema = caseInsensitiveObjectSchema({
  unit: sanitizedLineSchema,
  invocation: absentIfInvalid(v.pipe(v.string(), v.regex(invocationPattern))),
  lines: nonNegativeIntegerSchema,
  afterMs: absentIfInvalid(v.number()),
  waitMs: absentIfInvalid(v.number()),
})

const logLineSchema = v.object({
  timeMs: v.fallback(v.pipe(v.number(), v.finite()), 0),
  message: v.fallback(v.string(), ''),
  program: v.optional(sanitizedLineSchema),
  pid: v.optional(nonNegativeIntegerSchema),
  priority: v.optional(nonNegativeIntegerSchema),
  isOomKill: v.optional(v.boolean()),
})
/** The reply is untrusted, like every value in the store. */
export const answerSchema = caseInsensitiveObjectSchema({
  // The count comes first: a reply has room for 100,000 empty lines, whose validation would delay heartbeats.
  lines: v.pipe(
    v.unknown(),
    v.check((lines) => !Array.isArray(lines) || lines.length <= logLinesMax, `it sent more than ${logLinesMax} lines`),
    v.transform((lines) => (Array.isArray(lines) ? lines : undefined)),
    v.optional(v.array(v.fallback(logLineSchema, { timeMs: 0, message: '' }))),
  ),
  problem: sanitizedLineSchema,
})

type RemoteLogsOptions = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly observed: ObservedCluster
  readonly here: { readonly machine: string }
  readonly clock: Clock
  readonly random: Random
}

/** Serves other machines' requests for the logs of this one, and makes such requests. */
export function createRemoteLogs(context: RemoteLogsOptions, readLog: ReadLog) {
  const { kv, keyspace, observed, clock, random } = context
  const { machine } = context.here
  const readHere = async ({ unit, invocation, lines, afterMs }: LogQuery): Promise<readonly FleetLogLine[]> => {
    const found: FleetLogLine[] = []
    const query = { unit, invocationId: invocation, lines, ...(afterMs !== undefined && { sinceMs: afterMs }) }
    for await (const { timeMs, message, pid, program, priority, isOomKill } of readLog(query)) {
      if (afterMs === undefined || timeMs > afterMs) {
        found.push({ timeMs, message: message.slice(0, messageLengthMax), pid, program, priority, isOomKill })
      }
    }
    let length = 0
    const kept = found.toReversed().findIndex((line) => {
      length += utf8Length(JSON.stringify(line)) + 1
      return length > linesBytesMax
    })
    return kept < 0 ? found : found.slice(-kept)
  }

  const waits = new Set<AbortController>()
  let hasStopped = false
  const reads = createSemaphore(readsAtOnceMax)
  const readInTurn = (query: LogQuery, cancel: AbortSignal) => withPermit(reads, cancel, () => readHere(query))

  /** Reads the log again until it has a line or `waitMs` has passed, unless too many requests wait already. */
  const readHeld = async (query: HeldLogQuery, cancel: AbortSignal): Promise<readonly FleetLogLine[]> => {
    const { waitMs = 0 } = query
    if (waitMs <= 0 || waits.size >= heldPerMachineMax || hasStopped || cancel.aborted)
      return await readInTurn(query, cancel)
    const untilMs = clock.monotonicMs() + Math.min(waitMs, followWaitMs)
    const wait = new AbortController()
    const end = (): void => wait.abort()
    waits.add(wait)
    cancel.addEventListener('abort', end)
    try {
      for (; !wait.signal.aborted; await clock.sleep(rereadMs, wait.signal)) {
        const found = await readInTurn(query, cancel)
        if (found.length > 0 || clock.monotonicMs() >= untilMs) return found
      }
      return []
    } finally {
      cancel.removeEventListener('abort', end)
      waits.delete(wait)
    }
  }

  /** The requests that this machine works on, by ID. A held one is cancelled when its key is deleted. */
  const answering = new Map<string, AbortController>()

  /** Replies to another machine's request. */
  const answer = async (id: string): Promise<void> => {
    const question = await kv.get(keyspace.logQuestion(machine, id))
    if (question === undefined) return answering.get(id)?.abort()
    const query = parseStoredJson(querySchema, question.value)
    if (!query.ok || answering.has(id)) return
    const cancel = new AbortController()
    answering.set(id, cancel)
    try {
      const value = await readHeld({ ...query.value, lines: Math.min(query.value.lines, logLinesMax) }, cancel.signal)
        .then((found) => JSON.stringify({ lines: found }))
        .catch(encodeProblem)
      if (!cancel.signal.aborted) await putAnswer(id, value)
    } finally {
      answering.delete(id)
    }
  }

  const putAnswer = async (id: string, value: string): Promise<void> => {
    const reply = (text: string) => kv.put(keyspace.logAnswer(id), text, { ttlSeconds: logTtlSeconds })
    await reply(value).catch(async (error: unknown) => {
      // An agent's quota may have no room for the lines, but for the reason.
      if (isClusterError(error, 'kv/refused')) await reply(encodeProblem(error))
    })
  }

  let atWork = 0
  observed.onChange(({ keys }) => {
    for (const meaning of keys) {
      if (meaning.kind !== 'log-question' || meaning.machine !== machine) continue
      if (atWork >= questionsAtOnceMax && !answering.has(meaning.id)) continue
      atWork += 1
      // Errors are ignored: the requesting machine times out and reports that.
      void answer(meaning.id)
        .catch(() => undefined)
        .finally(() => {
          atWork -= 1
        })
    }
  })

  const openQuestions = new Map<string, number>()
  const heldByCaller = new Map<string, number>()

  const ask = async (from: string, query: HeldLogQuery, signal: AbortSignal): Promise<string> => {
    const id = `${Math.floor(random.next() * 1e15).toString(36)}${clock.nowMs().toString(36)}`
    const { unit, invocation, lines, afterMs, waitMs } = query
    const question = JSON.stringify({ unit, invocation, lines, afterMs, waitMs })
    try {
      // Not aborted by the signal, so that the key cannot appear after its deletion below.
      await kv.put(keyspace.logQuestion(from, id), question, { ttlSeconds: logTtlSeconds })
      const untilMs = clock.monotonicMs() + answerTimeoutMs + (waitMs ?? 0)
      for (let polls = 1; clock.monotonicMs() < untilMs && !signal.aborted; polls++) {
        if (waitMs !== undefined && hasStopped) return JSON.stringify({ lines: [] })
        await clock.sleep(waitMs ? Math.min(polls * pollIntervalMs, heldPollIntervalMs) : pollIntervalMs, signal)
        const found = await kv.get(keyspace.logAnswer(id), signal)
        if (found !== undefined) return found.value
      }
    } finally {
      // Deleting the reply frees the agent's quota. If a deletion fails, the key expires.
      const keys = [keyspace.logQuestion(from, id), keyspace.logAnswer(id)]
      await Promise.allSettled(keys.map((key) => kv.delete(key)))
    }
    throw new FleetError('fleet/no-log', `machine ${from} does not answer`, {
      hint: 'it is lost, or its fleetd does not run: use ssh',
    })
  }

  const read = async (from: string, query: HeldLogQuery, signal: AbortSignal): Promise<readonly FleetLogLine[]> => {
    if (from === machine) {
      try {
        return await readHeld(query, signal)
      } catch (error) {
        throw cannotRead(query.unit, machine, describeError(error).join(': '))
      }
    }
    const open = openQuestions.get(from) ?? 0
    if (open >= questionsAtOnceMax) {
      throw new FleetError('fleet/no-log', `machine ${from} has ${open} open requests for logs`, { hint: 'try again' })
    }
    return readAnswer(await whileCounted(openQuestions, from, () => ask(from, query, signal)), query, from)
  }

  const [queues, queueLengths] = [new Map<string, Semaphore>(), new Map<string, number>()]
  const readQueued = async (from: string, query: LogQuery, caller: string, signal: AbortSignal) => {
    const key = `${from}/${caller}`
    const queue = getOrCreate(queues, key, () => createSemaphore(readsPerCallerMax))
    try {
      return await whileCounted(queueLengths, key, () => withPermit(queue, signal, () => read(from, query, signal)))
    } finally {
      if (!queueLengths.has(key)) queues.delete(key)
    }
  }

  return {
    /** @throws FleetError `fleet/no-log` when the machine does not answer, or cannot read its log */
    read: readQueued,
    /** Like `read`, but waits up to 20 s for a line, unless the caller or the machine has too many such requests. */
    follow: (from: string, query: LogQuery, caller: string, signal: AbortSignal) =>
      (heldByCaller.get(caller) ?? 0) >= heldPerCallerMax
        ? readQueued(from, query, caller, signal)
        : whileCounted(heldByCaller, caller, () => read(from, { ...query, waitMs: followWaitMs }, signal)),
    /** Answers the held requests now, so that they do not delay a shutdown. */
    stopWaiting(): void {
      hasStopped = true
      for (const wait of waits) wait.abort()
    },
  }
}

/** Adds one to the count of `key` until `work` has ended. */
async function whileCounted<Value>(counts: Map<string, number>, key: string, work: () => Promise<Value>) {
  counts.set(key, (counts.get(key) ?? 0) + 1)
  try {
    return await work()
  } finally {
    const left = (counts.get(key) ?? 1) - 1
    if (left === 0) counts.delete(key)
    else counts.set(key, left)
  }
}

const encodeProblem = (error: unknown): string =>
  JSON.stringify({ problem: sanitizeLine(describeError(error).join(': ')) })

function readAnswer(value: string, { unit }: LogQuery, machine: string): readonly FleetLogLine[] {
  const answer = parseStoredJson(answerSchema, value)
  if (!answer.ok) throw cannotRead(unit, machine, answer.error.message)
  const { lines, problem } = answer.value
  if (lines === undefined) throw cannotRead(unit, machine, problem)
  return lines
}

const cannotRead = (unit: string, machine: string, why: string): FleetError =>
  new FleetError('fleet/no-log', `machine ${machine} cannot read the log of ${unit}: ${why}`)
