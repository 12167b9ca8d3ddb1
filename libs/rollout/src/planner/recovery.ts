/** `Recover=`: a member that keeps failing is restarted or moved, with growing pauses. */
import { type Backoff, backoffMs } from '@cluster/prelude'
import type { StepCause } from '../facts/cause.ts'
import { briefFailure } from '../facts/failure.ts'
import type { Recovery, Step } from '../steps.ts'
import type { Candidate } from './admission.ts'
import type { Member } from './members.ts'
import { restartStep } from './requested-steps.ts'
import { earliestAfter, type Round } from './round.ts'
import { isJob } from './unit-text.ts'

const pauses: Backoff = { initialMs: 10_000, maxMs: 600_000 }
/** A member avoids a machine for this long after it has failed there. */
const avoidMs = 3_600_000
/** Bounds the stored value. A member whose record is dropped begins again with the shortest pause. */
const recordsMax = 250

/** A step of recovery, and the member's record once the step is written. */
export type RecoveryCandidate = Candidate & { readonly record: Recovery }

/**
 * The steps for the members whose pause is over, and the records that still matter.
 * @param members all members of the group
 * @param eligible those that neither take a step nor are judged by an update
 */
export function planRecovery(
  round: Round,
  members: readonly Member[],
  eligible: readonly Member[],
  stored: readonly Recovery[],
) {
  const { nowMs, wallMs } = round
  const times: number[] = []
  const byKey = new Map(stored.length === 0 ? [] : members.map((member) => [member.key, member]))
  const records = new Map<string, Recovery>()
  for (const record of stored.slice(-recordsMax)) {
    const member = byKey.get(record.member)
    if (member?.hash !== record.hash) continue
    const failedOn = record.failedOn.filter(({ atMs }) => atMs + avoidMs > wallMs)
    // The pauses begin again when the member has been ready for as long as the longest of them.
    const stableAtMs = (member.timer?.readySinceMs ?? Number.POSITIVE_INFINITY) + pauses.maxMs
    times.push(stableAtMs, ...failedOn.map(({ atMs }) => nowMs + atMs + avoidMs - wallMs))
    if (nowMs < stableAtMs) records.set(record.member, { ...record, failedOn })
    else if (failedOn.length > 0)
      records.set(record.member, { ...record, attempts: 0, restartedOn: undefined, failedOn })
  }

  const attemptsOf = ({ key }: Member): number => records.get(key)?.attempts ?? 0
  const due = eligible.filter((member) => {
    const { failing, settings, run, timer, unit } = member
    if (failing === undefined || run === undefined || settings.recover === 'no' || isJob(unit)) return false
    const dueAtMs = failing.sinceMs + (attemptsOf(member) === 0 ? 0 : backoffMs(pauses, attemptsOf(member) - 1))
    times.push(dueAtMs)
    // A member that is ready at this moment may be about to pass, for example because its database is back.
    return nowMs >= dueAtMs && (run.status === 'unready' || run.status === 'failed' || timer?.restartedAtMs === nowMs)
  })
  // If no member works, the cause is probably elsewhere, and restarting all at once would add to the damage.
  const isGroupUp = members.some(({ hasPassed }) => hasPassed)
  const isBusy = members.some(({ step, availability }) => step !== undefined && availability !== 'lost')
  const chosen = isGroupUp
    ? due
    : due.toSorted((one, other) => attemptsOf(one) - attemptsOf(other)).slice(0, isBusy ? 0 : 1)
  const candidates = chosen.map((member) => recover(round, member, records.get(member.key)))
  return { candidates, records, wakeAtMs: earliestAfter(nowMs, times) }
}

function recover(round: Round, member: Member, before: Recovery | undefined): RecoveryCandidate {
  const { unit, machine = '', settings, run, failing } = member
  const failure = briefFailure(failing?.reason ?? { kind: 'failed' })
  const cause: StepCause = { kind: 'recovery', mode: settings.recover, failure }
  const record = {
    failedOn: [],
    ...before,
    member: member.key,
    hash: member.hash,
    attempts: (before?.attempts ?? 0) + 1,
  }
  const avoid = record.failedOn.map((each) => each.machine)
  const isRestartFutile = run?.status === 'failed' || before?.restartedOn === machine
  if (
    settings.recover === 'move' &&
    isRestartFutile &&
    !unit.requirements.global &&
    round.cluster.canMove(unit.name, { avoid })
  ) {
    const step: Step = { kind: 'move', unit: unit.name, machine, avoid, cause }
    const failedOn = [...record.failedOn.filter((each) => each.machine !== machine), { machine, atMs: round.wallMs }]
    return { member, step, record: { ...record, restartedOn: undefined, failedOn } }
  }
  return { member, step: restartStep(round, member, cause), record: { ...record, restartedOn: machine } }
}
