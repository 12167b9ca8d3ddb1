/** `Recover=`: an instance that keeps failing is restarted or moved, with growing pauses. */
import { type Backoff, backoffMs } from '@cluster/prelude'
import type { StepCause } from '../facts/cause.ts'
import { briefFailure, type InstanceFailure } from '../facts/failure.ts'
import type { Recovery, Step } from '../steps.ts'
import type { Candidate } from './admission.ts'
import { isGivenUp } from './instance-timer.ts'
import { hasPassed, type Instance } from './instances.ts'
import type { Run } from './observation.ts'
import { restartStep } from './requested-steps.ts'
import { earliestAfter, type Round } from './round.ts'
import { isJob } from './unit-text.ts'

const pauses: Backoff = { initialMs: 10_000, maxMs: 600_000 }
/** An instance avoids a machine for this long after it has failed there. */
const avoidMs = 3_600_000
/** Bounds the stored value. An instance whose record is dropped begins again with the shortest pause. */
const recordsMax = 250

/** A step of recovery, and the instance's record once the step is written. */
export type RecoveryCandidate = Candidate & { readonly record: Recovery }

/** The next attempt to recover a failing instance. `before`: its record so far. `dueAtMs` is monotonic. */
type Attempt = {
  readonly instance: Instance
  readonly run: Run
  readonly reason: InstanceFailure
  readonly before: Recovery
  readonly dueAtMs: number
}

/**
 * The steps for the instances whose pause is over, and the records that still matter.
 * @param instances all instances of the group
 * @param eligible those that neither take a step nor are judged by an update
 */
export function planRecovery(
  round: Round,
  instances: readonly Instance[],
  eligible: readonly Instance[],
  stored: readonly Recovery[] = [],
) {
  const { nowMs } = round
  const { records, times } = ageRecords(round, instances, stored)
  const attempts = eligible.flatMap((instance): readonly Attempt[] => {
    const { key, hash, unit, failing, settings, run } = instance
    if (failing === undefined || run === undefined) return []
    if (settings.recover === 'no' || isJob(unit)) return []
    const before = records.get(key) ?? { instance: key, hash, attempts: 0, failedOn: [] }
    const pauseMs = before.attempts === 0 ? 0 : backoffMs(pauses, before.attempts - 1)
    return [{ instance, run, before, reason: failing.reason, dueAtMs: failing.sinceMs + pauseMs }]
  })
  const due = attempts.filter(({ instance, run, dueAtMs }) => {
    // An instance that is ready at this moment may be about to pass, for example because its database is back.
    const isDownNow = run.status === 'unready' || isGivenUp(run) || instance.timer.restartedAtMs === nowMs
    return nowMs >= dueAtMs && isDownNow
  })
  // If no instance works, the cause is probably elsewhere, and restarting all at once would add to the damage.
  const isGroupUp = instances.some(hasPassed)
  const isBusy = instances.some(({ step, availability }) => step !== undefined && availability !== 'lost')
  const chosen = isGroupUp
    ? due
    : due.toSorted((one, other) => one.before.attempts - other.before.attempts).slice(0, isBusy ? 0 : 1)
  const wakeAtMs = earliestAfter(nowMs, [...times, ...attempts.map(({ dueAtMs }) => dueAtMs)])
  return { candidates: chosen.map((attempt) => recover(round, attempt)), records, wakeAtMs }
}

/** The records that still matter, by instance, and the monotonic times at which they change. */
function ageRecords({ nowMs, wallMs }: Round, instances: readonly Instance[], stored: readonly Recovery[]) {
  const times: number[] = []
  const records = new Map<string, Recovery>()
  const byKey = new Map(instances.map((instance) => [instance.key, instance]))
  for (const record of stored.slice(-recordsMax)) {
    const instance = byKey.get(record.instance)
    if (instance?.hash !== record.hash) continue
    const failedOn = record.failedOn.filter(({ atMs }) => atMs + avoidMs > wallMs)
    // The pauses begin again when the instance has been ready for as long as the longest of them.
    const stableAtMs = instance.timer.readySinceMs + pauses.maxMs
    times.push(stableAtMs, ...failedOn.map(({ atMs }) => nowMs + atMs + avoidMs - wallMs))
    if (nowMs < stableAtMs) records.set(record.instance, { ...record, failedOn })
    else if (failedOn.length > 0)
      records.set(record.instance, { ...record, attempts: 0, restartedOn: undefined, failedOn })
  }
  return { records, times }
}

function recover(round: Round, { instance, run, reason, before }: Attempt): RecoveryCandidate {
  const { unit, machine = '', settings } = instance
  const cause: StepCause = { kind: 'recovery', mode: settings.recover, failure: briefFailure(reason) }
  const record = { ...before, attempts: before.attempts + 1 }
  const avoid = record.failedOn.map((each) => each.machine)
  const isRestartFutile = isGivenUp(run) || before.restartedOn === machine
  const mayMove = settings.recover === 'move' && !unit.requirements.global
  if (mayMove && isRestartFutile && round.cluster.canMove(unit.name, { avoid })) {
    const step: Step = { kind: 'move', unit: unit.name, machine, avoid, cause }
    const failedOn = [...record.failedOn.filter((each) => each.machine !== machine), { machine, atMs: round.wallMs }]
    return { instance, step, record: { ...record, restartedOn: undefined, failedOn } }
  }
  return { instance, step: restartStep(round, instance, cause), record: { ...record, restartedOn: machine } }
}
