/** Confirms with a majority that a member's copy is current: before a linearizable read, and while a watch waits. */
import { KvError } from '@cluster/kv'
import { abortedError } from '@cluster/kv/internal'
import { isClusterError } from '@cluster/prelude'
import { type ProposalFailure, systemTimers, type Timers } from '@cluster/replica/internal'
import type { Replica } from './replica/replica.ts'

export type MajorityCheckOptions = {
  readonly replica: Replica
  /** Fires when the store closes or has failed: watches end, nothing more is read. */
  readonly closed: AbortSignal
  /** The error with which the store has failed, if it has. */
  readonly failure: () => Error | undefined
  /** The code of calls after `closed` has fired. Default: `kv/closed`. */
  readonly closedCode?: 'kv/closed' | 'kv/unavailable' | undefined
  /** For a member that may still wait for its first leader: the end of its start, and how long a call waits for that. */
  readonly start?: { readonly done: Promise<unknown>; readonly timeoutMs: number } | undefined
  readonly timers?: Pick<Timers, 'after'> | undefined
}

export type MajorityCheck = ReturnType<typeof createMajorityCheck>

/** The pause between two confirmations while a watch is open. Each costs one round of heartbeats, and no log entry. */
const monitorIntervalMs = 1000

/** Every wait rejects with `kv/unavailable` when its time is over, with `closedCode` when the store closes, and with `kv/aborted`. */
export function createMajorityCheck(options: MajorityCheckOptions) {
  const { replica, closed, start, timers = systemTimers } = options
  /** Settles as `begin` says, unless the caller's signal fires or the store closes first. `begin` returns its clean-up. */
  const wait = (signal: AbortSignal | undefined, begin: (end: (error?: KvError) => void) => () => void) =>
    new Promise<void>((resolve, reject) => {
      if (signal?.aborted === true) throw abortedError()
      if (closed.aborted) throw storeClosed(options)
      const onAbort = (): void => end(abortedError())
      const end = (error?: KvError): void => {
        signal?.removeEventListener('abort', onAbort)
        waiting.delete(end)
        cleanUp()
        if (error === undefined) resolve()
        else reject(error)
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      waiting.add(end)
      const cleanUp = begin(end)
    })
  const waiting = new Set<(error?: KvError) => void>()
  closed.addEventListener('abort', () => waiting.forEach((end) => void end(storeClosed(options))), { once: true })

  let hasStarted = start === undefined
  const untilStart = new Set<() => void>()
  start?.done.then(
    () => {
      hasStarted = true
      for (const end of untilStart) end()
    },
    // A failed start closes the store.
    () => undefined,
  )
  const untilStarted = (signal: AbortSignal | undefined, timeoutMs = start?.timeoutMs ?? 0): Promise<void> =>
    wait(signal, (end) => {
      if (hasStarted) queueMicrotask(end)
      untilStart.add(end)
      const cancel = Number.isFinite(timeoutMs) ? timers.after(timeoutMs, () => end(notStarted(replica))) : undefined
      return () => {
        untilStart.delete(end)
        cancel?.()
      }
    })

  /** The reads that wait for a ReadIndex request that has not been made yet. They count as one for the replica's limit. */
  let batch: Set<(error?: KvError) => void> | undefined
  const nextBatch = (): Set<(error?: KvError) => void> => {
    const reads = new Set<(error?: KvError) => void>()
    queueMicrotask(() => {
      batch = undefined
      replica.readIndex((why) => {
        for (const end of reads) end(why && notConfirmed(replica, why))
      })
    })
    return reads
  }
  const catchUp = async (signal?: AbortSignal): Promise<void> => {
    if (!hasStarted) await untilStarted(signal)
    await wait(signal, (end) => {
      batch ??= nextBatch()
      const reads = batch.add(end)
      return () => reads.delete(end)
    })
  }

  const monitors = new Set<(error: unknown) => void>()
  let isMonitoring = false
  const monitorNext = (): void => {
    isMonitoring = monitors.size > 0 && !closed.aborted
    if (!isMonitoring) return
    timers.after(monitorIntervalMs, () => {
      const confirmed = monitors.size > 0 ? catchUp() : Promise.resolve()
      void confirmed.catch((error: unknown) => monitors.forEach((tell) => void tell(error))).then(monitorNext)
    })
  }

  return {
    hasStarted: (): boolean => hasStarted,
    /** Resolves when the member has found a leader for the first time, and takes writes. */
    untilStarted,
    /** Resolves when this member has applied every write that any member had acknowledged before the call. */
    catchUp,
    /** Calls `onOutage` whenever a periodic confirmation fails, until the returned function is called. */
    monitor(onOutage: (error: unknown) => void): () => void {
      monitors.add(onOutage)
      if (!isMonitoring) monitorNext()
      return () => void monitors.delete(onOutage)
    },
  }
}

/** The error of a call after the store has closed or failed. */
export function storeClosed({
  failure,
  closedCode = 'kv/closed',
}: Pick<MajorityCheckOptions, 'failure' | 'closedCode'>): KvError {
  const cause = failure()
  if (cause === undefined)
    return new KvError(closedCode, 'the store in this process has been closed', { hint: 'open it again' })
  const hint = isClusterError(cause) ? cause.hint : undefined
  return new KvError(closedCode, 'the store in this process has failed', { hint, cause })
}

const withProblems = ({ status }: Replica, message: string): string => [message, ...status.problems].join('; ')

const notStarted = (replica: Replica): KvError =>
  new KvError('kv/unavailable', withProblems(replica, 'this member has not reached a majority since it was opened'), {
    hint: 'open a majority of the members, all with the same members; ready() waits for them without a time limit',
  })

function notConfirmed(replica: Replica, why: ProposalFailure): KvError {
  const message = `this member cannot confirm with a majority that its copy is current (${why})`
  return new KvError('kv/unavailable', withProblems(replica, message), {
    hint: 'check that a majority of the members runs, and that this member reaches them',
  })
}
