/**
 * What did it come to that a machine was told to start, load or stop a unit? Pure. A machine of ours reports the job and
 * its end; of an original one only the three states are known, and the rules are the original's with its traps mended:
 * docs/rules/fleet.md §3.1, §10.3, traps 22 and 23.
 */
import { type FleetUnitState, hasTakenOrder, type UnitReason } from '@cluster/fleet-api/browser'
import type { UnitOption } from '@cluster/unit-file'
import { isActive, isUp, type UnitStatus } from './unit-status.ts'

export type StartOutcome =
  /** It runs; or waits, as sockets and timers do. */
  | { readonly kind: 'up' }
  /** It has done what it is there for. */
  | { readonly kind: 'ended' }
  /** A condition of the unit is not met, so systemd passed it over. */
  | { readonly kind: 'skipped' }
  /** `reason`: what was seen of it, where the machine gives none. */
  | { readonly kind: 'failed'; readonly reason?: UnitReason }

/**
 * Whether fleet has the unit in a state. With `hash` the machine must have that content: right after a replacement the
 * state of the old one may still be published.
 */
export function hasReached(state: string, { unit, states }: UnitStatus, hash?: string): boolean {
  if (unit === undefined || unit.currentState !== state) return false
  if (hash === undefined || state === 'inactive') return true
  return states.some((published) => published.machineId === unit.machineId && published.hash === hash)
}

/** How long a state that is the same as before the start may be the one from before the start. */
const staleMsMax = 2000
/** The same of a unit whose text was replaced while it ran: the old run has to end first. */
const oldRunMsMax = 10_000

/** Services that say nothing when they are ready are watched so long: many end in their first moments. */
const firstMomentsMs = 1000
/** Why a run has ended is told between two runs, or when systemd gives up; what runs for longer is up. */
const reasonMsMax = 3000
/** How long something may begin anew without ever being up. */
const againMsMax = 8000

/** What is known of a start before its outcome. */
export type ExpectedStart = {
  /** `loaded`: it is only put in place. */
  readonly targetState: 'loaded' | 'launched'
  readonly options: readonly UnitOption[]
  /** The content that was sent just now. */
  readonly expectedHash?: string | undefined
  /** The machine's state from before. */
  readonly before?: FleetUnitState | undefined
  /** ID of the order that starts it; absent where the target state does. */
  readonly order?: string | undefined
  /** Names of the units that the same command starts. */
  readonly together?: readonly string[] | undefined
  /** For an original machine: how long it has to bring the unit up. */
  readonly originalTimeoutMs: number
}

/** What a unit needs may be on its way, or came too early: its machine puts that right by itself. */
const onItsWayMsMax = 5000
const isForWantOf = ({ about }: UnitReason, names: readonly string[]): boolean =>
  about !== undefined && names.includes(about)

/**
 * Watches a unit on one machine from the moment on that fleet calls it launched.
 *
 * @returns a function of what the machine says, and of the time since then; it gives the outcome once there is one
 */
export function createStartChecker({
  targetState,
  options,
  expectedHash,
  before,
  order,
  together = [],
  originalTimeoutMs,
}: ExpectedStart): (state: FleetUnitState, elapsedMs: number) => StartOutcome | undefined {
  const original = watchOriginalStart(options, originalTimeoutMs)
  const isSilent = saysNothingWhenReady(options)
  const isReplaced = expectedHash !== undefined && before?.report?.invocation !== undefined
  const beforeMsMax = isReplaced ? oldRunMsMax : staleMsMax
  let run: { readonly sinceMs: number; readonly invocation?: string; readonly job?: string } | undefined
  let again: { readonly firstMs: number; readonly sinceMs: number; readonly invocation: string } | undefined
  let lacksSinceMs: number | undefined
  let failedSinceMs: number | undefined
  return (state, elapsedMs) => {
    if (state.report === undefined) return targetState === 'loaded' ? { kind: 'up' } : original(state, elapsedMs)
    if (expectedHash !== undefined && state.hash !== expectedHash) return undefined
    // What cannot be loaded takes no order.
    const isOrderDue = order !== undefined && (state.loadState === 'loaded' || elapsedMs < staleMsMax)
    const isFromBefore = isOrderDue
      ? !hasTakenOrder(state.report, order)
      : order === undefined && elapsedMs < beforeMsMax && saysTheSame(before, state)
    if (targetState === 'loaded') {
      if (state.loadState === 'loaded') return { kind: 'up' }
      return isFromBefore ? undefined : { kind: 'failed' }
    }
    if (isFromBefore) return undefined
    const outcome = reportedStart(state)
    if (state.report.reason !== undefined && isForWantOf(state.report.reason, together)) {
      lacksSinceMs ??= elapsedMs
      if (elapsedMs - lacksSinceMs < onItsWayMsMax) return undefined
    }
    // systemd has begun the next run already; why the first one failed is told a moment later.
    if (outcome?.kind === 'failed' && state.report.reason === undefined && isActive(state)) {
      failedSinceMs ??= elapsedMs
      if (elapsedMs - failedSinceMs < againMsMax) return undefined
    }
    if (outcome?.kind !== 'up' || !isSilent) return outcome
    const { invocation = '', job: { kind: job } = { kind: '' } } = state.report
    // Another job is somebody else's restart.
    if (run === undefined || run.job !== job) run = { sinceMs: elapsedMs, invocation, job }
    if (run.invocation === invocation) return elapsedMs - run.sinceMs >= firstMomentsMs ? outcome : undefined
    // Once is no failure: a service is started anew behind a socket that came after it.
    if (again?.invocation !== invocation) {
      again = { firstMs: again?.firstMs ?? elapsedMs, sinceMs: elapsedMs, invocation }
    }
    if (elapsedMs - again.sinceMs >= reasonMsMax) return outcome
    return elapsedMs - again.firstMs >= againMsMax ? { kind: 'failed', reason: startsAgain } : undefined
  }
}

const startsAgain: UnitReason = {
  kind: 'restarts',
  text: 'it ends in its first moments, and is started again and again',
}

/** Whether a machine has nothing new to say of a unit. */
const saysTheSame = (before: FleetUnitState | undefined, { activeState, report }: FleetUnitState): boolean =>
  before?.activeState === activeState &&
  before.report?.invocation === report?.invocation &&
  before.report?.job?.kind === report?.job?.kind &&
  before.report?.job?.result === report?.job?.result &&
  before.report?.reason?.text === report?.reason?.text

/** Whether a unit runs as it did because it could not be started anew: systemd refuses its new text, say. */
export const keepsOldRun = ({ activeState, report: { job, reason } = {} }: FleetUnitState): boolean =>
  isUp({ activeState }) &&
  reason !== undefined &&
  job !== undefined &&
  !['running', 'done', 'skipped'].includes(job.result)

function reportedStart(state: FleetUnitState): StartOutcome | undefined {
  const { loadState, activeState, report: { job, reason } = {} } = state
  if (job?.result === 'running' || job?.kind === 'stop') return undefined
  if (job?.result === 'skipped') return { kind: 'skipped' }
  if (isUp({ activeState })) return { kind: keepsOldRun(state) ? 'failed' : 'up' }
  // There may be something to say of it all the same: a server is not expected to end.
  if (activeState === 'inactive' && loadState === 'loaded' && job?.result === 'done') return { kind: 'ended' }
  if (reason !== undefined || activeState === 'failed' || loadState !== 'loaded') return { kind: 'failed' }
  if (job === undefined) return undefined
  if (job.result !== 'done') return { kind: 'failed' }
  // Ended well, and about to begin anew: `Restart=always` of something that is done again and again.
  return activeState === 'activating' ? { kind: 'up' } : undefined
}

/** Of `simple` and its like systemd knows only that a process was made. */
function saysNothingWhenReady(options: readonly UnitOption[]): boolean {
  const type = lastValue(options, 'Service', 'Type')
  const hasService = options.some(({ section }) => section === 'Service')
  return hasService && (type === undefined || ['', 'simple', 'exec', 'idle'].includes(type))
}

const lastValue = (options: readonly UnitOption[], section: string, name: string): string | undefined =>
  options.findLast((option) => option.section === section && option.name === name)?.value

/** How long a finished oneshot has to look finished: its state may still be the one from before the start. */
const settledMs = 1000

/**
 * `active` is up at once; a oneshot has ended when it is inactive after its start. What is neither when the time is over
 * has failed, as for the original.
 */
function watchOriginalStart(
  options: readonly UnitOption[],
  timeoutMs: number,
): (state: FleetUnitState, elapsedMs: number) => StartOutcome | undefined {
  const endsByItself = lastValue(options, 'Service', 'Type') === 'oneshot'
  let wasActivating = false
  let inactiveSinceMs: number | undefined
  return ({ loadState, activeState, subState }, elapsedMs) => {
    if (loadState === 'loaded' && (activeState === 'active' || activeState === 'reloading')) return { kind: 'up' }
    if (loadState === 'loaded' && activeState === 'inactive' && endsByItself) {
      inactiveSinceMs ??= elapsedMs
      if (wasActivating || elapsedMs - inactiveSinceMs >= settledMs) return { kind: 'ended' }
    } else {
      inactiveSinceMs = undefined
    }
    wasActivating ||= activeState === 'activating' && subState !== 'auto-restart'
    return elapsedMs >= timeoutMs ? { kind: 'failed' } : undefined
  }
}

export type StopOutcome =
  | { readonly kind: 'stopped' }
  /** Global, and on original machines, which do not tell how far they are. */
  | { readonly kind: 'unknown' }
  /** systemd would not, or could not: these machines still run it. */
  | { readonly kind: 'failed'; readonly states: readonly FleetUnitState[] }

/** What is known of a stop before its outcome. */
export type ExpectedStop = {
  readonly targetState: 'loaded' | 'inactive'
  readonly isGlobal: boolean
  /** The states from before. */
  readonly before: readonly FleetUnitState[]
  /** ID of the order that stops it; absent where the target state does. */
  readonly order?: string | undefined
}

/**
 * What came of a stop so far. A unit that no machine has is stopped, too: it can never be loaded where none qualifies.
 *
 * @returns `undefined` while a machine is still at it
 */
export function checkStop(
  { targetState, isGlobal, before, order }: ExpectedStop,
  status: UnitStatus,
  elapsedMs: number,
): StopOutcome | undefined {
  const { unit, states } = status
  const ends = states.map((state) => {
    const own = before.find(({ machineId }) => machineId === state.machineId)
    const isFromBefore =
      order === undefined ? elapsedMs < staleMsMax && saysTheSame(own, state) : !hasTakenOrder(state.report, order)
    // Something may have started it again before anybody looked: a socket with a client that waits.
    const isAgain = own !== undefined && own.report?.invocation !== state.report?.invocation
    return isAgain && isActive(state) && hasDoneStop(state)
      ? { state: { ...state, report: { ...state.report, reason: startedAgain } }, end: 'failed' as const }
      : { state, end: endOfStop(state, isFromBefore) }
  })
  if (ends.some(({ end }) => end === undefined)) return undefined
  const failed = ends.flatMap(({ state, end }) => (end === 'failed' ? [state] : []))
  if (failed.length > 0) return { kind: 'failed', states: failed }
  if (isGlobal || unit === undefined) {
    if (states.some(({ report }) => report === undefined)) return { kind: 'unknown' }
    return targetState === 'loaded' || states.length === 0 ? { kind: 'stopped' } : undefined
  }
  const isNowhere = unit.currentState === 'inactive' && unit.machineId === undefined
  return isNowhere || hasReached(targetState, status) ? { kind: 'stopped' } : undefined
}

const startedAgain: UnitReason = { kind: 'started-again', text: 'it has ended, and something has started it again' }

const hasDoneStop = ({ report }: FleetUnitState): boolean =>
  report?.job?.kind === 'stop' && report.job.result === 'done'

/** Of a machine that reports; fleet's own word is all there is of an original one. */
function endOfStop(state: FleetUnitState, isFromBefore: boolean): 'stopped' | 'failed' | undefined {
  const { report } = state
  if (report === undefined || !isActive(state)) return 'stopped'
  const { job } = report
  if (isFromBefore || job?.result === 'running' || hasDoneStop(state)) return undefined
  // A reason beside another job is about the run that is to be stopped.
  return job?.kind === 'stop' ? 'failed' : undefined
}
