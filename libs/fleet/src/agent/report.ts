/** What this machine publishes about a unit beyond systemd's three states. Pure. */
import type { UnitReason, UnitReport, UnitStart } from '@cluster/fleet-api'
import type { UnitRuntime } from '@cluster/unit-manager'
import type { UnitState } from '../registry/codec.ts'
import type { KnownUnit } from './unit-record.ts'

export type ReportInput = {
  readonly machine: string
  readonly runtime: UnitRuntime | undefined
  readonly known: KnownUnit | undefined
  /** What the run came to, if it is not as it should be. */
  readonly diagnosis: UnitReason | undefined
  readonly hasEnded: boolean
  readonly nowMs: number
}

/** What is published of a unit; nothing while its text cannot be read, as in fleet. */
export function stateOf(input: ReportInput): UnitState | undefined {
  const { machine, runtime, known, diagnosis, hasEnded, nowMs } = input
  const hash = runtime?.hash ?? (runtime === undefined ? known?.hash : undefined)
  if (hash === undefined || (runtime === undefined && known?.trouble === undefined)) return undefined
  const { loadState, activeState, subState } = runtime ?? notLoaded
  const { invocationId: invocation } = runtime ?? {}
  const isPending = nowMs < (known?.pendingUntilMs ?? 0)
  const job = isPending ? ({ kind: 'start', result: 'running' } as const) : (known?.trouble?.job ?? runtime?.job)
  const reason = isPending ? undefined : (known?.trouble?.reason ?? diagnosis)
  const report: UnitReport = {
    invocation,
    job: job && { kind: job.kind, result: job.result },
    order: known?.order,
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
