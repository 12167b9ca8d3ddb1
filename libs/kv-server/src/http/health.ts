/**
 * `/health`: checks that there is a leader, that the disk has space, that no alarm is active, and that the Raft log makes progress. etcd waits
 * up to 750 ms for its Raft index to grow; this server commits a no-op entry instead, which also tests the disk.
 */

import type { StoreCommand } from '@cluster/kv-store/v2'
import type { Timers } from '@cluster/replica/internal/parts'
import type { Replica } from '../replica/replica.ts'
import { alarmNames } from '../v3/alarms.ts'
import type { RouteHandler } from './api-ports.ts'
import { respondPlainError, respondText } from './plain-answers.ts'

/** A no-op: it expires the keys that were due in 1970. */
const nothingToDo: StoreCommand = { kind: 'sync', timeMs: 0 }

/** Proposes a no-op log entry, and calls back once: with true if it was applied within the time. */
export function commitNoOp(
  replica: Replica,
  timers: Timers,
  timeoutMs: number,
  done: (isApplied: boolean) => void,
): void {
  let isDone = false
  const finish = (isApplied: boolean): void => {
    if (isDone) return
    isDone = true
    cancel()
    done(isApplied)
  }
  const cancel = timers.after(timeoutMs, () => finish(false))
  replica.propose(nothingToDo, ({ kind }) => finish(kind === 'applied'))
}

/** @param timeoutMs how long the probe's no-op log entry may take to be applied */
export function createHealthHandler(replica: Replica, timers: Timers, timeoutMs = 1000): RouteHandler {
  /** The `/health` requests that wait for the no-op log entry to commit. Concurrent requests share one entry. */
  let waiting: ((isHealthy: boolean) => void)[] | undefined

  const probe = (round: readonly ((isHealthy: boolean) => void)[]): void =>
    commitNoOp(replica, timers, timeoutMs, (isHealthy) => {
      waiting = undefined
      for (const decide of round) decide(isHealthy)
    })

  return (exchange, _path, query) => {
    const parameters = new URLSearchParams(query)
    const alarms = replica.v3.store.alarms.map(({ type }) => alarmNames[type])
    const alarm = alarms.find((name) => !parameters.getAll('exclude').includes(name))
    if (alarm !== undefined)
      return respondPlainError(exchange, 503, `{"health": "false", "reason": "ALARM ${alarm}"}\n`)
    const decide = (isHealthy: boolean): void => {
      if (!replica.status.hasRoom) respondPlainError(exchange, 503, '{"health": "false", "reason": "no space"}\n')
      else if (replica.status.isForked) respondPlainError(exchange, 503, '{"health": "false", "reason": "split"}\n')
      else if (isHealthy) respondText(exchange, 200, '{"health": "true"}')
      else respondPlainError(exchange, 503, '{"health": "false"}\n')
    }
    if (parameters.get('serializable') === 'true') respondText(exchange, 200, '{"health": "true"}')
    else if (replica.status.leaderId === undefined) decide(false)
    else if (waiting !== undefined) waiting.push(decide)
    else {
      waiting = [decide]
      probe(waiting)
    }
  }
}
