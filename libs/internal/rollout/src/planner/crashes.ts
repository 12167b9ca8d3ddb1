/**
 * Counts the crashes of a revision over all its instances and spares. They are stored with the application, because a
 * spare goes away with its count, and a leader with its timers.
 */
import type { Application, UpdateFailure } from '../application.ts'
import { restartsOf } from './instance-timer.ts'
import { exitsMax, type Instance, withProblem } from './instances.ts'
import type { Round } from './round.ts'

/** A crash that the leader has seen. `run` tells it from the other crashes of the instance. */
export type Crash = { readonly instance: Instance; readonly run: string }

const quietMsMin = 60_000
/** A process that has stayed up for this long has proven its text. */
export const provenMs = 300_000

/** The automatic restarts of an instance since systemd's count was `since`. Default: since the update began. */
export function crashesOf(instance: Instance, since = 0): readonly Crash[] {
  const { now, atUpdate } = restartsOf(instance.timer)
  const length = Math.min(exitsMax, now - Math.max(atUpdate, since))
  return Array.from({ length }, (_, back) => ({ instance, run: `${instance.machine} ${now - back}` }))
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
  const { unit, machine, timer } = first.instance
  const failure: UpdateFailure | undefined =
    crashes.length < limit
      ? undefined
      : { unit: unit.name, machine, ...withProblem({ kind: 'exits', count: crashes.length }, timer?.problem) }
  return { application: { ...application, crashes }, failure }
}

/**
 * An instance that has crashed in this update, and has yet to show that it will not do so again: it must stay up for
 * twice as long as before, within one to five minutes. `untilMs` is monotonic.
 */
export function findSuspect({ nowMs }: Round, { crashes = [] }: Application, judged: readonly Instance[]) {
  for (const instance of judged) {
    const { key, timer } = instance
    if (timer === undefined || !crashes.some((each) => each.instance === key)) continue
    const quietMs = Math.min(provenMs, Math.max(quietMsMin, 2 * (timer.previousRunMs ?? 0)))
    const untilMs = Math.max(timer.invokedAtMs, timer.restartedAtMs ?? 0) + quietMs
    if (nowMs < untilMs) return { instance, untilMs }
  }
  return undefined
}
