/**
 * Counts the crashes of a revision over all its instances and spares. They are stored with the application, because a
 * spare goes away with its count, and a leader with its timers.
 */
import type { Application } from '../application.ts'
import { idleTimer } from './instance-timer.ts'
import { exitsMax, failureOf, type Instance } from './instances.ts'
import type { Round } from './round.ts'

/** A crash that the leader has seen. `run` tells it from the other crashes of the instance. */
export type Crash = { readonly instance: Instance; readonly run: string }

const quietMsMin = 60_000
/** A process that has stayed up for this long has proven its text. */
export const provenMs = 300_000

/** The last automatic restarts of an instance since the update began, at most `limit`. */
export function crashesOf(instance: Instance, limit = exitsMax): readonly Crash[] {
  const { count, sinceUpdate } = instance.timer.restarts
  const length = Math.min(exitsMax, limit, sinceUpdate)
  return Array.from({ length }, (_, back) => ({ instance, run: `${instance.machine} ${count - back}` }))
}

/**
 * Adds the crashes that the application's record lacks; `undefined` if there are none. `failure` is set if there are
 * `limit` in all, and names the instance of a new one.
 */
export function addCrashes(application: Application, seen: readonly Crash[], limit = exitsMax) {
  const known = application.crashes ?? []
  const added = seen.filter(
    ({ instance, run }) => !known.some((each) => each.instance === instance.key && each.run === run),
  )
  const [first] = added
  if (first === undefined) return undefined
  const crashes = [...known, ...added.map(({ instance, run }) => ({ instance: instance.key, run }))].slice(0, exitsMax)
  const { instance } = first
  const reason = { kind: 'exits', count: crashes.length } as const
  const failure = crashes.length < limit ? undefined : failureOf(instance, reason, instance.timer.problem)
  return { application: { ...application, crashes }, failure }
}

/**
 * The instances that have crashed in this update, and have yet to show that they will not do so again: each must stay up for
 * twice as long as before, within one to five minutes. `untilMs` is monotonic.
 */
export function findSuspects({ nowMs }: Round, { crashes = [] }: Application, judged: readonly Instance[]) {
  return judged
    .filter(({ key, timer }) => timer !== idleTimer && crashes.some(({ instance }) => instance === key))
    .map((instance) => {
      const { previousRunMs, invokedAtMs, restartedAtMs } = instance.timer
      const quietMs = Math.min(provenMs, Math.max(quietMsMin, 2 * previousRunMs))
      return { instance, untilMs: Math.max(invokedAtMs, restartedAtMs) + quietMs }
    })
    .filter(({ untilMs }) => nowMs < untilMs)
}
