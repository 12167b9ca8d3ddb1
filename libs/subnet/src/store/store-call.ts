/** One public call on a store: its common options, its deadline, and the translation of the store's errors. */
import { isKvError, type Kv, type KvError } from '@cluster/kv'
import { forwardAbort, isTransient } from '@cluster/kv/internal'
import {
  type Clock,
  argumentRules as is,
  jitteredBackoffMs,
  type Random,
  systemClock,
  systemRandom,
  tryOrUndefined,
} from '@cluster/prelude'
import { defaultNetworkPrefix } from '../defaults.ts'
import { SubnetError, validate } from '../errors.ts'
import { foreignLeaseMessage } from '../lease-owner.ts'
import { createKeyspace, type Keyspace } from './keyspace.ts'

/** The options of every function that uses a store. */
export type StoreOptions = {
  /** The prefix of the network's keys. Each network needs its own. Default: flannel's, `/coreos.com/network`. */
  readonly prefix?: string | undefined
  /** How long a call waits for the store, in milliseconds. Default 30,000; `Infinity` waits without limit. */
  readonly timeoutMs?: number | undefined
  /** Ends the call with `subnet/aborted`. It has no effect once the call has returned. */
  readonly signal?: AbortSignal | undefined
  /** Default: the system clock. */
  readonly clock?: Clock | undefined
  /** Picks subnets and retry delays. Default: the system's random source. */
  readonly random?: Random | undefined
}

export const storeOptionRules = {
  prefix: is.optional({
    ...is.string,
    expected: 'a key such as /coreos.com/network',
    test: (value) => typeof value === 'string' && tryOrUndefined(() => createKeyspace(value)) !== undefined,
  }),
  timeoutMs: is.optional(is.positive),
  signal: is.optional(is.signal),
  clock: is.optional(is.having('a clock', 'nowMs', 'monotonicMs', 'sleep')),
  random: is.optional(is.having('{ next: Math.random }', 'next')),
}

export type StoreCall = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly clock: Clock
  readonly random: Random
  /** Fires when the call must end. Its reason is the error of the call. */
  readonly signal: AbortSignal
  /** Reports a failed request. An error that a retry cannot heal ends the call. */
  readonly onStoreError: (error: KvError) => void
}

const backoff = { initialMs: 50, maxMs: 2000 }

/**
 * Runs `attempt` until it gives a result. It is repeated after an outage of the store, and if it returns `undefined`.
 * @throws SubnetError `subnet/timeout`, `subnet/refused`, `subnet/aborted`, `subnet/invalid-argument`
 */
export async function callStore<Result>(
  kv: Kv,
  options: StoreOptions,
  attempt: (call: StoreCall) => Promise<Result | undefined>,
): Promise<Result> {
  validate.argument('kv', kv, is.having('a store, such as that of openStore', 'range', 'get', 'put', 'delete', 'watch'))
  const { prefix = defaultNetworkPrefix, timeoutMs = 30_000, clock = systemClock, random = systemRandom } = options
  const stop = new AbortController()
  const { signal } = stop
  let cause: KvError | undefined
  const onStoreError = (error: KvError): void => {
    cause = error
    // The allocation avoids a lease that the store attributes to another machine, so that refusal heals.
    const { code, message, hint } = error
    if (isTransient(error) || message.includes(foreignLeaseMessage)) return
    const what = code === 'kv/closed' ? message : 'the store refused a request'
    stop.abort(new SubnetError('subnet/refused', what, { cause, hint }))
  }
  const unlink = forwardAbort(options.signal, stop)
  if (Number.isFinite(timeoutMs)) {
    void clock.sleep(timeoutMs, signal).then(() => {
      const hint = 'check that the store runs and can be reached, or raise timeoutMs'
      stop.abort(new SubnetError('subnet/timeout', `no result from the store within ${timeoutMs} ms`, { cause, hint }))
    })
  }
  const call = { kv, keyspace: createKeyspace(prefix), clock, random, signal, onStoreError }
  try {
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        const result = await attempt(call)
        if (result !== undefined) return result
      } catch (error) {
        if (signal.aborted) break
        if (!isKvError(error)) throw error
        onStoreError(error)
      }
      await clock.sleep(jitteredBackoffMs(backoff, failures, random), signal)
    }
    if (options.signal?.aborted !== true) throw signal.reason
    throw new SubnetError('subnet/aborted', 'the caller gave up', { cause: options.signal.reason })
  } finally {
    unlink()
    stop.abort()
  }
}
