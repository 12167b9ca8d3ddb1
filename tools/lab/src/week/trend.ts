/** Whether memory, open files and the store's size are level over the second half of a run. */
import { groupBy } from '@cluster/prelude/internal'
import type { History, Metric, Sample } from './history.ts'

export type Trend = Pick<Sample, 'machine' | 'subject' | 'metric'> & {
  /**
   * `continuous`: one invocation ran through the second half, and `growth` is its slope times that time.
   * `restarted`: a slope would say nothing, so `growth` is how far `level` is above the first half's peak on any machine.
   */
  readonly kind: 'continuous' | 'restarted'
  /** The median of the second half. */
  readonly level: number
  readonly growth: number
  readonly growthMax: number
}

const mebibyte = 2 ** 20

/** The growth that still counts as level. The store's directory grows by whole segments of its log. */
const growthLimits: Partial<Record<Metric, (level: number) => number>> = {
  memory: (level) => 0.1 * level,
  'open files': () => 3,
  'store content': (level) => 0.1 * level,
  'store directory': () => 64 * mebibyte,
}

/** A series with fewer samples in the second half has no trend. */
const samplesMin = 30

/** The trend of each metric of each subject on each machine. */
export function findTrends({ startMs, endMs, samples }: History): readonly Trend[] {
  const halfMs = (endMs - startMs) / 2
  const isLate = ({ atMs }: Sample): boolean => atMs >= startMs + halfMs
  const series = groupBy(samples.filter(isLate), ({ machine, subject, metric }) => `${metric} ${subject} ${machine}`)
  return [...series.keys()].sort().flatMap((key): Trend[] => {
    const late = series.get(key) ?? []
    const [first] = late
    const limit = first && growthLimits[first.metric]
    if (first === undefined || limit === undefined || late.length < samplesMin) return []
    const { machine, subject, metric } = first
    const level = median(late.map(({ value }) => value))
    const common = { machine, subject, metric, level, growthMax: limit(level) }
    if (late.every(({ invocation }) => invocation === first.invocation))
      return [{ ...common, kind: 'continuous', growth: slope(late) * halfMs }]
    const early = samples.filter((sample) => !isLate(sample) && sample.subject === subject && sample.metric === metric)
    return [{ ...common, kind: 'restarted', growth: level - Math.max(0, ...early.map(({ value }) => value)) }]
  })
}

/** The Theil-Sen estimator, per millisecond. Unlike least squares, it ignores the peaks of single operations. */
const slope = (samples: readonly Sample[]): number =>
  median(
    samples.flatMap((one) =>
      samples.filter(({ atMs }) => atMs > one.atMs).map(({ atMs, value }) => (value - one.value) / (atMs - one.atMs)),
    ),
  )

export const median = (values: readonly number[]): number => Float64Array.from(values).sort()[values.length >> 1] ?? 0
