/** The members of a group as the planner sees them: available or not, passed or not, failing or not. */
import type { FleetSettings } from '@cluster/unit-file'
import type { Step } from '../steps.ts'
import { type MemberTimer, nextMemberTimer } from './member-timer.ts'
import type { ObservedMachine, Problem, Run, StoredUnit } from './observation.ts'
import { earliestAfter, type Round } from './round.ts'
import { settingsOf } from './unit-text.ts'

/**
 * `unknown` and `lost` members count against the budget, but may still serve, so a step on them is never free. `stopped`
 * members do not count at all.
 */
type Availability = 'ready' | 'unready' | 'unplaced' | 'unknown' | 'lost' | 'stopped'

/** A scheduled unit, or a global unit on one machine. */
export type Member = {
  readonly key: string
  readonly unit: StoredUnit
  readonly machine: string | undefined
  /** The hash of the text that the registry gives it. */
  readonly hash: string
  readonly settings: FleetSettings
  readonly run: Run | undefined
  readonly step: Step | undefined
  readonly availability: Availability
  /** Its machine is cleared for a reboot, which is a step in place. */
  readonly isRebooting: boolean
  /** Whether the run has the registry's text, and is the result of the member's step. */
  readonly isCurrent: boolean
  /** The agent could not fetch or reload what the text needs. An old process goes on. */
  readonly isStuck: boolean
  readonly hasPassed: boolean
  /** Set if systemd has given it up, or it has not passed within `ReadyTimeoutSec=`. */
  readonly failing: (Problem & { readonly sinceMs: number }) | undefined
  /** Why it would fail an update: it is `failing`, or one of the reasons that count only in an update. */
  readonly failure: Problem | undefined
  readonly timer: MemberTimer | undefined
  /** When time alone changes one of the above. */
  readonly changesAtMs: number
}

type ObserveOptions = {
  /** Identifies the application's update, from whose beginning exits are counted. */
  readonly update?: string | undefined
  /** Whether a failure would fail an update. A timeout then counts only once the machine is known to have outlived it. */
  readonly isUpdating?: boolean | undefined
  /** The settings for all members. Default: those of each member's own text. */
  readonly settings?: FleetSettings | undefined
}

const exitsMax = 3
const fetchTimeoutMs = 3_600_000

/** Identifies a member within the cluster. */
const memberKey = ({ name, requirements }: StoredUnit, machine: string | undefined): string =>
  requirements.global ? `${name}/${machine}` : name

/** Whether a step on the member takes no capacity away, and so needs no budget. */
export const isDown = ({ availability }: Member): boolean =>
  availability === 'unready' || availability === 'unplaced' || availability === 'stopped'

/** The members of a group with their next timers, by name and machine. Nothing is stored: see `keepTimers`. */
export function observeMembers(round: Round, group: string, options: ObserveOptions = {}): readonly Member[] {
  const { cluster } = round
  const steps = new Map<string, Step>()
  for (const step of cluster.steps(group)?.steps ?? []) {
    const unit = cluster.unit(step.unit)
    if (unit !== undefined) steps.set(memberKey(unit, step.machine), step)
  }
  const names = [...cluster.unitsOf(group)].sort((one, other) => one.length - other.length || (one < other ? -1 : 1))
  return names.flatMap((name) => {
    const unit = cluster.unit(name)
    if (unit === undefined || (name === group && group.includes('@'))) return []
    const machines = unit.requirements.global ? cluster.machinesOf(unit) : [unit.machine]
    return machines.map((machine) =>
      observeMember(round, group, unit, machine, steps.get(memberKey(unit, machine)), options),
    )
  })
}

/** Keeps the members' timers for the next round. */
export function keepTimers({ timers }: Round, group: string, members: readonly Member[]): void {
  const kept = new Map<string, MemberTimer>()
  for (const { key, timer } of members) if (timer !== undefined) kept.set(key, timer)
  if (kept.size === 0) timers.delete(group)
  else timers.set(group, kept)
}

function observeMember(
  round: Round,
  group: string,
  unit: StoredUnit,
  machine: string | undefined,
  step: Step | undefined,
  { update, isUpdating, settings = settingsOf(unit) }: ObserveOptions,
): Member {
  const { cluster, nowMs } = round
  const key = memberKey(unit, machine)
  const hash = (unit.requirements.global ? cluster.machineTexts(unit.name).get(machine ?? '') : undefined) ?? unit.hash
  const place = machine ?? cluster.home(unit.name)
  const { status, isRebooting = false } = place === undefined ? {} : cluster.machine(place)
  const isListed = status !== 'lost' && status !== 'missing'
  const run = machine !== undefined && isListed ? cluster.run(unit.name, machine) : undefined
  const isCurrent =
    run?.hash === hash && run.isOutdated !== true && (step === undefined || isResultOf(step, unit, machine, hash, run))
  const pending = run?.pending?.hash === hash ? run.pending : undefined
  const untimed = untimedAvailability(unit, status, run, isRebooting)
  const timer =
    untimed === undefined
      ? nextMemberTimer(round.timers.get(group)?.get(key), {
          attempt: `${hash} ${machine} ${run?.order}`,
          step: step && `${step.kind} ${step.hash ?? step.order ?? step.machine}`,
          update,
          run,
          isCurrent,
          isFetching: pending !== undefined && pending.problem === undefined,
          minReadyMs: settings.minReadyMs,
          nowMs,
        })
      : undefined
  const hasPassed = timer?.readySinceMs !== undefined && timer.notPassedSinceMs === undefined
  const problem = run === undefined ? { text: 'no machine can run it' } : (pending?.problem ?? timer?.problem)
  const graceMs = isUpdating && run !== undefined ? cluster.lossDelayMs() : 0
  const failing = timer && failingOf(timer, settings, problem, { nowMs, graceMs })
  const { now = 0, atPass = 0, atUpdate = 0 } = timer?.restarts ?? {}
  const isReady = (run?.status === 'ready' || run?.status === 'succeeded') && now - atPass < exitsMax
  const hasQuit =
    isCurrent && run?.status === 'succeeded' && settings.healthCheck !== undefined && unit.ended !== undefined
  return {
    key,
    unit,
    machine,
    hash,
    settings,
    run,
    step,
    availability: untimed ?? (run === undefined ? 'unplaced' : isReady ? 'ready' : 'unready'),
    isRebooting,
    isCurrent,
    isStuck: pending?.problem !== undefined,
    hasPassed,
    failing,
    failure:
      timer &&
      (pending?.problem ??
        failing ??
        (now - atUpdate >= exitsMax ? withPrefix(`ended ${exitsMax} times`, problem) : undefined) ??
        (hasQuit ? { text: 'exited with status 0 instead of serving' } : undefined)),
    timer,
    changesAtMs: earliestAfter(nowMs, [
      plus(hasPassed ? undefined : timer?.readySinceMs, settings.minReadyMs),
      plus(timer?.notPassedSinceMs, settings.readyTimeoutMs + graceMs),
      plus(timer?.fetchingSinceMs, fetchTimeoutMs),
    ]),
  }
}

/** The availability of a member for which no deadline runs, because it is not meant to run or there is no data. */
function untimedAvailability(
  unit: StoredUnit,
  status: ObservedMachine['status'] | undefined,
  run: Run | undefined,
  isRebooting: boolean,
): Availability | undefined {
  // A shutdown stops a unit as an operator does, but that must not free its share of the budget.
  if (isRebooting && unit.targetState === 'launched' && run?.status === 'stopped') return 'unknown'
  if (unit.targetState !== 'launched' || run?.status === 'stopped' || run?.status === 'skipped') return 'stopped'
  if (status === 'lost') return 'lost'
  const hasMachine = unit.requirements.global || unit.machine !== undefined
  return status === 'missing' || (hasMachine && run === undefined) ? 'unknown' : undefined
}

/** Whether the step's action has reached the agent, so that the run is no longer the one from before the step. */
function isResultOf(step: Step, unit: StoredUnit, machine: string | undefined, hash: string, run: Run): boolean {
  if (step.kind === 'update') return step.hash === hash
  if (step.kind === 'restart') return step.machine !== machine || (run.order ?? '') >= (step.order ?? '')
  // After a recovery, the new machine first reports the end of the run on the old one.
  const isInheritedEnd =
    step.avoid !== undefined && (unit.ended?.machine === step.machine || run.invocation === undefined)
  return step.machine !== machine && !isInheritedEnd
}

function failingOf(
  timer: MemberTimer,
  settings: FleetSettings,
  problem: Problem | undefined,
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): Member['failing'] {
  const { failedSinceMs, notPassedSinceMs, readySinceMs, fetchingSinceMs, invokedAtMs } = timer
  if (failedSinceMs !== undefined) return { text: 'it has failed', ...problem, sinceMs: failedSinceMs }
  const fetchDeadlineMs = plus(fetchingSinceMs, fetchTimeoutMs)
  if (nowMs >= fetchDeadlineMs)
    return { text: 'its files or image were not fetched within an hour', sinceMs: fetchDeadlineMs }
  const deadlineMs = plus(notPassedSinceMs, settings.readyTimeoutMs)
  // A run that became ready in time may complete its `MinReadySec=`.
  if (readySinceMs !== undefined && readySinceMs <= deadlineMs) return undefined
  // A run that becomes ready too late shows that its machine was alive at the deadline.
  const hasOutlivedDeadline = readySinceMs !== undefined && invokedAtMs <= deadlineMs
  if (nowMs < deadlineMs + graceMs && !hasOutlivedDeadline) return undefined
  return { ...withPrefix(`not ready after ${settings.readyTimeoutMs / 1000} s`, problem), sinceMs: deadlineMs }
}

const plus = (atMs: number | undefined, ms: number): number => (atMs ?? Number.POSITIVE_INFINITY) + ms

const withPrefix = (prefix: string, problem: Problem | undefined): Problem =>
  problem === undefined ? { text: prefix } : { text: `${prefix}: ${problem.text}`, log: problem.log }

/** Why a member is not available or has not passed, for `waitsFor`: "web@3.service is not ready". */
export function describeMember({ cluster }: Round, { unit, machine, availability, run, isRebooting }: Member): string {
  const machineName = cluster.machine(machine ?? cluster.home(unit.name) ?? '').name
  if (isRebooting) return `${unit.name} is on ${machineName}, which reboots`
  const name = unit.requirements.global ? `${unit.name} on ${machineName}` : unit.name
  const phrases: Readonly<Record<Availability, string>> = {
    ready: 'has not passed yet',
    unready: run?.status === 'held' ? 'waits for StartAfter=' : 'is not ready',
    unplaced: 'has no machine',
    unknown: 'has not reported its state',
    lost: `is on ${machineName}, which is lost`,
    stopped: 'is stopped',
  }
  return `${name} ${phrases[availability]}`
}
