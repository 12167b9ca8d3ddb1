/**
 * A rate-limited log of refused clients. The first refusal for each reason is logged at once, and later ones as a count
 * once a minute.
 */
import type { Socket } from 'node:net'
import type { LogFields, Logger } from '@cluster/prelude'
import { joinHostPort } from '@cluster/prelude'

const lineEveryMs = 60_000

export type RefusedConnectionLog = {
  /**
   * @param reason the key by which refusals are counted; it must have few distinct values
   * @param details fields about this client; a summary line shows those of the last one
   */
  readonly add: (reason: string, client?: string, details?: LogFields) => void
  readonly stop: () => void
}

/** A client as the log names it. */
export const formatRemoteAddress = ({ remoteAddress, remotePort }: Socket): string =>
  joinHostPort(remoteAddress ?? 'unix', remotePort ?? '')

/** @param setTimer like `setTimeout`, but the timer must not keep the process alive */
export function createRefusedConnectionLog(
  log: Logger,
  listener: () => string,
  setTimer = (task: () => void, delayMs: number) => setTimeout(task, delayMs).unref(),
): RefusedConnectionLog {
  const counts = new Map<string, { count: number; last: LogFields }>()
  let timer: NodeJS.Timeout | undefined

  const say = (reason: string, count: number, last: LogFields): void =>
    log.warn('clients refused', { listener: listener(), reason, count, ...last })
  const onMinute = (): void => {
    timer = undefined
    for (const [reason, { count, last }] of counts) {
      if (count === 0) counts.delete(reason)
      else {
        say(reason, count, last)
        counts.set(reason, { count: 0, last: {} })
      }
    }
    if (counts.size > 0) timer = setTimer(onMinute, lineEveryMs)
  }
  return {
    add: (reason, client, details) => {
      const last = { ...(client === undefined ? {} : { client }), ...details }
      const known = counts.get(reason)
      if (known === undefined) {
        say(reason, 1, last)
        counts.set(reason, { count: 0, last: {} })
        timer ??= setTimer(onMinute, lineEveryMs)
      } else {
        known.count++
        known.last = last
      }
    },
    stop: () => clearTimeout(timer),
  }
}
