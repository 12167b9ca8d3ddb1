/** What this machine publishes about a unit beyond systemd's three states. Pure. */
import type { UnitReason, UnitReport, UnitStart } from '@cluster/fleet-api'
import type { UnitRuntime } from '@cluster/unit-manager'
import type { UnitState } from '../registry/codec.ts'
import type { UnitSummary } from './managed-units.ts'

export type ReportInput = {
  readonly machine: string
  readonly runtime: UnitRuntime | undefined
  readonly summary: UnitSummary | undefined
  /** What the run came to, if it is not as it should be. */
  readonly diagnosis: UnitReason | undefined
  readonly hasEnded: boolean
  readonly nowMs: number
}

/** What is published of a unit; nothing while its text cannot be read, as in fleet. */
export function stateOf(input: ReportInput): UnitState | undefined {
  const { machine, runtime, summary, diagnosis, hasEnded, nowMs } = input
  const hash = runtime?.hash ?? (runtime === undefined ? summary?.hash : undefined)
  if (hash === undefined || (runtime === undefined && summary?.problem === undefined)) return undefined
  const { loadState, activeState, subState } = runtime ?? notLoaded
  const { invocationId: invocation } = runtime ?? {}
  const isPending = nowMs < (summary?.pendingUntilMs ?? 0)
  const job = isPending ? ({ kind: 'start', result: 'running' } as const) : (summary?.problem?.job ?? runtime?.job)
  const reason = isPending ? undefined : (summary?.problem?.reason ?? diagnosis)
  const report: UnitReport = {
    invocation,
    job: job && { kind: job.kind, result: job.result },
    order: summary?.order,
    hasEnded: hasEnded || undefined,
    reason,
  }
  return { loadState, activeState, subState, machine, hash, report }
}

/** Adds the verdict on the latest start. Its reason is left out while the report has one, to keep the value small. */
export const withStart = (state: UnitState, start: UnitStart): UnitState => ({
  ...state,
  report: { ...state.report, start: state.report?.reason === undefined ? start : { ...start, reason: undefined } },
})

/** A unit that could not be loaded at all. */
const notLoaded = { loadState: 'error', activeState: 'inactive', subState: 'dead' } as const
