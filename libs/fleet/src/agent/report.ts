/** Builds the published state of one unit, including its `report`. Pure. */
import type { UnitReason, UnitReport, UnitStart } from '@cluster/fleet-api'
import type { UnitRuntime } from '@cluster/unit-manager'
import type { UnitState } from '../registry/codec.ts'
import type { UnitSummary } from './managed-units.ts'

export type ReportInput = {
  readonly machine: string
  readonly runtime: UnitRuntime | undefined
  readonly summary: UnitSummary | undefined
  /** The unit's problem according to systemd's state, if any. */
  readonly diagnosis: UnitReason | undefined
  readonly hasEnded: boolean
  readonly nowMs: number
}

/** The state to publish for a unit. As in fleet, there is none while its file cannot be read. */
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

/** The systemd states that are reported for a unit that could not be loaded. */
const notLoaded = { loadState: 'error', activeState: 'inactive', subState: 'dead' } as const
