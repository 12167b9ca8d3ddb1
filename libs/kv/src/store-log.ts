/**
 * Logs a daemon's store errors without repetition. All of its loops hit the same outage, so only the first report is
 * logged, with its hint.
 */
import { type Clock, describeError, type LogFields, type Logger } from '@cluster/prelude'
import { isKvError, type KvError } from './errors.ts'

export type StoreOutageLog = {
  /** Reports a failed request. Returns true for a failure of the store, which the caller then need not log. */
  readonly failed: (error: unknown, fields?: LogFields) => boolean
  /** Reports the start of an outage, from an `unavailable` update of `follow`. */
  readonly outageStarted: (error: KvError) => void
  /** Logs that the store is reachable again, once the watch has re-listed its keys. Does nothing without an outage. */
  readonly outageEnded: () => void
}

/** An error that has not occurred for this long is logged again. */
const overAfterMs = 60_000
/** Grace period after an outage, in which requests that were already in flight may still fail. */
const gracePeriodMs = 5000

/** @param meanwhile text appended to the outage warning that says what still works, such as `units keep running` */
export function createStoreOutageLog(log: Logger, clock: Clock, meanwhile: string): StoreOutageLog {
  const metMs = new Map<string, number>()
  let awaySinceMs: number | undefined
  let backMs = Number.NEGATIVE_INFINITY

  const say = (error: KvError, kind: string, fields: LogFields): void => {
    const nowMs = clock.monotonicMs()
    const before = metMs.get(kind)
    metMs.set(kind, nowMs)
    if (before !== undefined && (awaySinceMs !== undefined || nowMs - before < overAfterMs)) return
    const details = { ...fields, error: describeError(error).join(': '), code: error.code }
    log.warn(`trouble with the store; ${meanwhile}`, details)
  }

  return {
    failed(error, fields = {}) {
      const kind = isKvError(error) ? kindOf(error) : undefined
      if (!isKvError(error) || kind === undefined) return false
      if (kind !== 'away' || clock.monotonicMs() - backMs > gracePeriodMs) say(error, kind, fields)
      return true
    },
    outageStarted(error) {
      say(error, kindOf(error) ?? error.code, {})
      awaySinceMs ??= clock.monotonicMs()
    },
    outageEnded() {
      if (awaySinceMs === undefined) return
      backMs = clock.monotonicMs()
      log.info('the store answers again', { outageMs: Math.round(backMs - awaySinceMs) })
      awaySinceMs = undefined
      metMs.clear()
    },
  }
}

/** The deduplication key, shared by errors with the same remedy. Undefined if the request, not the store, is wrong. */
function kindOf({ code, hint }: KvError): string | undefined {
  if (code === 'kv/unavailable' || code === 'kv/timeout' || code === 'kv/closed') return 'away'
  if (code === 'kv/refused') return hint ?? code
  return code === 'kv/invalid-answer' ? code : undefined
}
