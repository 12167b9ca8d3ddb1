/** The members of a group as the planner sees them: available or not, passed or not, failing or not. */
import { type FleetSettings, parseFleetName } from '@cluster/unit-file'
import type { Step } from '../steps.ts'
import { type MemberTimer, nextMemberTimer } from './member-timer.ts'
import type { Problem, Run, StoredUnit } from './observation.ts'
import { earliestAfter, type Round } from './round.ts'
import { settingsOf } from './unit-text.ts'

/**
 * `unknown` and `lost` members count against the budget, but may still serve, so a step on them is never free. `stopped`
 * members do not count at all.
 */
export type Availability = 'ready' | 'unready' | 'unplaced' | 'unknown' | 'lost' | 'stopped'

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
  /** Whether the run has the registry's text, and is the result of the member's step. */
  readonly isCurrent: boolean
  readonly hasPassed: boolean
  /** Set if systemd has given it up, or it has not passed within `ReadyTimeoutSec=`. */
  readonly failing: (Problem & { readonly sinceMs: number }) | undefined
  /** Why it would fail an update: it is `failing`, or one of the reasons that count only in an update. */
  readonly failure: Problem | undefined
  readonly timer: MemberTimer | undefined
  /** When time alone changes one of the above. */
  readonly changesAtMs: number
}

export type ObserveOptions = {
  /** Identifies the application's update, from whose beginning exits are counted. */
  readonly update?: string | undefined
  /** The settings for all members. Default: those of each member's own text. */
  readonly settings?: FleetSettings | undefined
}

const exitsMax = 3
const fetchTimeoutMs = 3_600_000

/** Identifies a member within the cluster. */
export const memberKey = ({ name, requirements }: StoredUnit, machine: string | undefined): string =>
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
    if (unit === undefined || parseFleetName(name)?.isTemplate === true) return []
    const machines = unit.requirements.global ? cluster.machinesOf(unit) : [unit.machine]
    return machines.map((machine) =>
      observeMember(round, group, unit, machine, steps.get(memberKey(unit, machine)), options),
    )
  })
}

/** Keeps the members' timers for the next round. */
export function keepTimers({ timers }: Round, group: string, members: readonly Member[]): void {
  const kept = new Map(members.flatMap(({ key, timer }) => (timer === undefined ? [] : [[key, timer] as const])))
  if (kept.size === 0) timers.delete(group)
  else timers.set(group, kept)
}

function observeMember(
  round: Round,
  group: string,
  unit: StoredUnit,
  machine: string | undefined,
  step: Step | undefined,
  { update, settings = settingsOf(unit) }: ObserveOptions,
): Member {
  const { cluster, nowMs } = round
  const key = memberKey(unit, machine)
  const hash = (unit.requirements.global ? cluster.machineTexts(unit.name).get(machine ?? '') : undefined) ?? unit.hash
  const place = machine ?? cluster.home(unit.name)
  const status = place === undefined ? undefined : cluster.machine(place).status
  const isListed = status !== 'lost' && status !== 'missing'
  const run = machine !== undefined && isListed ? cluster.run(unit.name, machine) : undefined
  const isCurrent =
    run?.hash === hash && run.isOutdated !== true && (step === undefined || isResultOf(step, unit, machine, hash, run))
  const base = { key, unit, machine, hash, settings, run, step, isCurrent }
  const untimed = (availability: Availability): Member => ({
    ...base,
    availability,
    hasPassed: false,
    failing: undefined,
    failure: undefined,
    timer: undefined,
    changesAtMs: Number.POSITIVE_INFINITY,
  })
  if (unit.targetState !== 'launched' || run?.status === 'stopped' || run?.status === 'skipped')
    return untimed('stopped')
  if (status === 'lost') return untimed('lost')
  if (!isListed || (machine !== undefined && run === undefined)) return untimed('unknown')

  const pending = run?.pending?.hash === hash ? run.pending : undefined
  const timer = nextMemberTimer(round.timers.get(group)?.get(key), {
    attempt: `${hash} ${machine} ${run?.order}`,
    step: step && `${step.kind} ${step.hash ?? step.order ?? step.machine}`,
    update,
    run,
    isCurrent,
    isFetching: pending !== undefined && pending.problem === undefined,
    minReadyMs: settings.minReadyMs,
    nowMs,
  })
  const { readySinceMs, notPassedSinceMs, fetchingSinceMs, restarts } = timer
  const hasPassed = readySinceMs !== undefined && notPassedSinceMs === undefined
  const failing = failingOf(
    timer,
    settings,
    run === undefined ? { text: 'no machine can run it' } : (pending?.problem ?? timer.problem),
    nowMs,
  )
  const isCrashing = restarts !== undefined && restarts.now - restarts.atPass >= exitsMax
  const isReady = (run?.status === 'ready' || run?.status === 'succeeded') && !isCrashing
  const hasExitedOften = restarts !== undefined && restarts.now - restarts.atUpdate >= exitsMax
  const hasQuit =
    isCurrent && run?.status === 'succeeded' && settings.healthCheck !== undefined && unit.ended !== undefined
  const deadlines = [
    hasPassed ? undefined : plus(readySinceMs, settings.minReadyMs),
    plus(notPassedSinceMs, settings.readyTimeoutMs),
    plus(fetchingSinceMs, fetchTimeoutMs),
  ]
  return {
    ...base,
    availability: run === undefined ? 'unplaced' : isReady ? 'ready' : 'unready',
    hasPassed,
    failing,
    failure:
      pending?.problem ??
      failing ??
      (hasExitedOften ? withPrefix(`ended ${exitsMax} times`, timer.problem) : undefined) ??
      (hasQuit ? { text: 'exited with status 0 instead of serving' } : undefined),
    timer,
    changesAtMs: earliestAfter(
      nowMs,
      deadlines.filter((atMs) => atMs !== undefined),
    ),
  }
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
  nowMs: number,
): Member['failing'] {
  const { failedSinceMs, notPassedSinceMs, readySinceMs, fetchingSinceMs } = timer
  if (failedSinceMs !== undefined) return { text: 'it has failed', ...problem, sinceMs: failedSinceMs }
  const fetchDeadlineMs = plus(fetchingSinceMs, fetchTimeoutMs) ?? Number.POSITIVE_INFINITY
  if (nowMs >= fetchDeadlineMs)
    return { text: 'its files or image were not fetched within an hour', sinceMs: fetchDeadlineMs }
  const deadlineMs = plus(notPassedSinceMs, settings.readyTimeoutMs) ?? Number.POSITIVE_INFINITY
  // A run that became ready in time may complete its `MinReadySec=`.
  if (nowMs < deadlineMs || (readySinceMs !== undefined && readySinceMs <= deadlineMs)) return undefined
  return { ...withPrefix(`not ready after ${settings.readyTimeoutMs / 1000} s`, problem), sinceMs: deadlineMs }
}

const plus = (atMs: number | undefined, ms: number): number | undefined => (atMs === undefined ? undefined : atMs + ms)

const withPrefix = (prefix: string, problem: Problem | undefined): Problem =>
  problem === undefined ? { text: prefix } : { text: `${prefix}: ${problem.text}`, log: problem.log }

/** Why a member is not available or has not passed, for `waitsFor`: "web@3.service is not ready". */
export function describeMember({ cluster }: Round, { unit, machine, availability, run }: Member): string {
  const machineName = cluster.machine(machine ?? cluster.home(unit.name) ?? '').name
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
