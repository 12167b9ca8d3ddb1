/** `Recover=`: an instance that keeps failing is restarted or moved, with growing pauses. */
import { type Backoff, backoffMs } from '@cluster/prelude'
import type { StepCause } from '../facts/cause.ts'
import { briefFailure } from '../facts/failure.ts'
import type { Recovery, Step } from '../steps.ts'
import type { Candidate } from './admission.ts'
import { endOf, isGivenUp } from './instance-timer.ts'
import { hasPassed, type Instance } from './instances.ts'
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
  const attemptsOf = ({ key }: Instance): number => records.get(key)?.attempts ?? 0
  const due = eligible.filter((instance) => {
    const { failing, settings, run, timer, unit } = instance
    if (failing === undefined || run === undefined) return false
    if (settings.recover === 'no' || isJob(unit)) return false
    const dueAtMs = failing.sinceMs + (attemptsOf(instance) === 0 ? 0 : backoffMs(pauses, attemptsOf(instance) - 1))
    times.push(dueAtMs)
    // An instance that is ready at this moment may be about to pass, for example because its database is back.
    const isDownNow = run.status === 'unready' || isGivenUp(run) || timer?.restartedAtMs === nowMs
    return nowMs >= dueAtMs && isDownNow
  })
  // If no instance works, the cause is probably elsewhere, and restarting all at once would add to the damage.
  const isGroupUp = instances.some(hasPassed)
  const isBusy = instances.some(({ step, availability }) => step !== undefined && availability !== 'lost')
  const chosen = isGroupUp
    ? due
    : due.toSorted((one, other) => attemptsOf(one) - attemptsOf(other)).slice(0, isBusy ? 0 : 1)
  const candidates = chosen.map((instance) => recover(round, instance, records.get(instance.key)))
  return { candidates, records, wakeAtMs: earliestAfter(nowMs, times) }
}

/** The records that still matter, by instance, and the monotonic times at which they change. */
function ageRecords({ nowMs, wallMs }: Round, instances: readonly Instance[], stored: readonly Recovery[]) {
  const times: number[] = []
  const records = new Map<string, Recovery>()
  const byKey = new Map(stored.length === 0 ? [] : instances.map((instance) => [instance.key, instance]))
  for (const record of stored.slice(-recordsMax)) {
    const instance = byKey.get(record.instance)
    if (instance?.hash !== record.hash) continue
    const failedOn = record.failedOn.filter(({ atMs }) => atMs + avoidMs > wallMs)
    // The pauses begin again when the instance has been ready for as long as the longest of them.
    const stableAtMs = endOf(instance.timer?.readySinceMs, pauses.maxMs)
    times.push(stableAtMs, ...failedOn.map(({ atMs }) => nowMs + atMs + avoidMs - wallMs))
    if (nowMs < stableAtMs) records.set(record.instance, { ...record, failedOn })
    else if (failedOn.length > 0)
      records.set(record.instance, { ...record, attempts: 0, restartedOn: undefined, failedOn })
  }
  return { records, times }
}

function recover(round: Round, instance: Instance, before: Recovery | undefined): RecoveryCandidate {
  const { unit, machine = '', settings, run, failing } = instance
  const failure = briefFailure(failing?.reason ?? { kind: 'failed' })
  const cause: StepCause = { kind: 'recovery', mode: settings.recover, failure }
  const record = {
    failedOn: [],
    ...before,
    instance: instance.key,
    hash: instance.hash,
    attempts: (before?.attempts ?? 0) + 1,
  }
  const avoid = record.failedOn.map((each) => each.machine)
  const isRestartFutile = isGivenUp(run) || before?.restartedOn === machine
  const mayMove = settings.recover === 'move' && !unit.requirements.global
  if (mayMove && isRestartFutile && round.cluster.canMove(unit.name, { avoid })) {
    const step: Step = { kind: 'move', unit: unit.name, machine, avoid, cause }
    const failedOn = [...record.failedOn.filter((each) => each.machine !== machine), { machine, atMs: round.wallMs }]
    return { instance, step, record: { ...record, restartedOn: undefined, failedOn } }
  }
  return { instance, step: restartStep(round, instance, cause), record: { ...record, restartedOn: machine } }
}
