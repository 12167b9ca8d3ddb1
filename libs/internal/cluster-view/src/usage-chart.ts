/** One number of a unit or a machine with its recent history, ready to draw. Pure. */
import { renderAmount } from '@cluster/unit-file/internal'
import { formatCount } from './text.ts'

export type Metric = 'cpu' | 'memory' | 'restarts'

/** `position` is from 0, the start of the time axis, to 1, now. A value that is absent breaks the line. */
export type Sample = { readonly position: number; readonly value: number | undefined }

export type UsageChart = {
  /** The last value, as `fleetctl top` prints it. */
  readonly text: string | undefined
  readonly peak: string | undefined
  /** `height` is from 0 to 1. */
  readonly reserved: { readonly text: string; readonly height: number } | undefined
  readonly capacity: string | undefined
  /** More memory is in use than is reserved for a unit, or nearly all that a machine offers. */
  readonly isHigh: boolean
  /** Runs of points without a break, as `[x, y]` from 0 to 1. */
  readonly lines: readonly (readonly (readonly [x: number, y: number])[])[]
}

type Bounds = { readonly reserved?: number | undefined; readonly capacity?: number | undefined }

/** The least value at the top of a chart, so that the noise of an idle unit does not fill it. */
const scalesMin: Readonly<Record<Metric, number>> = { cpu: 10, memory: 2 ** 20, restarts: 3 }

const round = (share: number): number => Math.round(share * 1000) / 1000

/** The vertical axis begins at 0, and includes what is reserved. */
export function toUsageChart(metric: Metric, samples: readonly Sample[], { reserved, capacity }: Bounds): UsageChart {
  const render = (amount: number | undefined): string | undefined =>
    amount === undefined ? undefined : metric === 'restarts' ? formatCount(amount) : renderAmount(metric, amount)
  const values = samples.flatMap(({ value }) => value ?? [])
  const scale = 1.1 * Math.max(scalesMin[metric], reserved ?? 0, capacity ?? 0, ...values)
  const lines: (readonly [number, number])[][] = []
  for (const [at, { position, value }] of samples.entries()) {
    if (value === undefined) continue
    if (samples[at - 1]?.value === undefined) lines.push([])
    lines.at(-1)?.push([round(position), round(value / scale)])
  }
  const last = samples.at(-1)?.value
  const limit = capacity ? 0.9 * capacity : reserved || Number.POSITIVE_INFINITY
  return {
    text: render(last),
    peak: values.length === 0 ? undefined : render(Math.max(...values)),
    reserved: reserved ? { text: render(reserved) ?? '', height: round(reserved / scale) } : undefined,
    capacity: render(capacity || undefined),
    isHigh: metric === 'memory' && (last ?? 0) > limit,
    lines,
  }
}
