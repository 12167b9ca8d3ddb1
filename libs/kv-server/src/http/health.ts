/**
 * `/health`: is there a leader, has the disk space, and does the log make progress? etcd waits up to 750 ms until its
 * Raft index grows. Here, an entry without effect goes through the log. That proves the same, and also tests the disk.
 */
import type { Exchange } from '@cluster/http'
import type { Command } from '@cluster/kv-store/v2'
import type { Timers } from '@cluster/replica/parts'
import type { Replica } from '../replica/replica.ts'
import { respondMethodNotAllowed, respondPlainError, respondText } from './plain-answers.ts'

export type HealthHandlerOptions = {
  readonly replica: Replica
  readonly timers: Timers
  /** How long the probe's no-op log entry may take to be applied, in milliseconds. */
  readonly timeoutMs?: number | undefined
}

/** A no-op: it expires the keys that were due in 1970. */
const nothingToDo: Command = { kind: 'sync', timeMs: 0 }

export function createHealthHandler({
  replica,
  timers,
  timeoutMs = 1000,
}: HealthHandlerOptions): (exchange: Exchange) => void {
  /** The probes that wait for the pending entry. Concurrent probes share one. */
  let waiting: ((isHealthy: boolean) => void)[] | undefined

  const check = (decide: (isHealthy: boolean) => void): void => {
    if (replica.status.leaderId === undefined) {
      decide(false)
      return
    }
    if (waiting !== undefined) {
      waiting.push(decide)
      return
    }
    const round = [decide]
    waiting = round
    let isDecided = false
    const decideAll = (isHealthy: boolean): void => {
      if (isDecided) return
      isDecided = true
      giveUp()
      if (waiting === round) waiting = undefined
      for (const decideOne of round) decideOne(isHealthy)
    }
    const giveUp = timers.after(timeoutMs, () => decideAll(false))
    replica.propose(nothingToDo, ({ kind }) => decideAll(kind === 'applied'))
  }

  return (exchange) => {
    if (exchange.method !== 'GET') {
      respondMethodNotAllowed(exchange, 'GET')
      return
    }
    check((isHealthy) => {
      if (!replica.status.hasRoom) respondPlainError(exchange, 503, '{"health": "false", "reason": "no space"}\n')
      else if (isHealthy) respondText(exchange, 200, '{"health": "true"}')
      else respondPlainError(exchange, 503, '{"health": "false"}\n')
    })
  }
}
