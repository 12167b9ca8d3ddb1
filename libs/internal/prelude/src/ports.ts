/** The ports that are injected into libraries: time, randomness, logs and metrics. */

/**
 * A source of time. `systemClock` is the real one; `@cluster/testing` has a manual one.
 */
export type Clock = {
  /** Wall time in milliseconds since the Unix epoch. May jump. */
  readonly nowMs: () => number
  /** Monotonic time in milliseconds, for deadlines and durations. */
  readonly monotonicMs: () => number
  /** Resolves after `ms`, or at once when the signal fires. Never rejects. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>
}

/** A source of random numbers, not for keys or secrets. `seededRandom` gives a reproducible one. */
export type Random = {
  /** A number in [0, 1). */
  readonly next: () => number
}

/** The variable parts of a log line, by name, such as `{ unit, machine }`. */
export type LogFields = Readonly<Record<string, unknown>>

/** Receives the log lines of a library: a constant message, and fields for the rest. `console` fits this type. */
export type Logger = {
  /** Details for finding a fault. */
  readonly debug: (message: string, fields?: LogFields) => void
  /** A normal event that an operator may want to know about. */
  readonly info: (message: string, fields?: LogFields) => void
  /** A problem that the library works around or retries. */
  readonly warn: (message: string, fields?: LogFields) => void
  /** A failure that needs an operator. */
  readonly error: (message: string, fields?: LogFields) => void
}

/** The labels of one time series, by name, such as `{ method: 'GET' }`. */
export type Labels = Readonly<Record<string, string>>

/** A metric that only increases. */
export type Counter = {
  /** Increases the counter by `by`, which defaults to 1. */
  readonly add: (labels?: Labels, by?: number) => void
}
/** A metric that can rise and fall. */
export type Gauge = {
  /** Replaces the value, in the unit that the metric's name ends in. */
  readonly set: (value: number, labels?: Labels) => void
}
/** A metric that records the distribution of values, such as durations. */
export type Histogram = {
  /** Records one value, in the unit that the metric's name ends in. */
  readonly observe: (value: number, labels?: Labels) => void
}

/** Creates metrics. Names end in their unit (`_seconds`, `_bytes`, `_total`), and labels have low cardinality. */
export type Meter = {
  /** Registers a counter. `help` describes it, and `labelNames` lists the labels of its values. */
  readonly counter: (name: string, help: string, labelNames?: readonly string[]) => Counter
  /** Registers a gauge, with the same arguments as `counter`. */
  readonly gauge: (name: string, help: string, labelNames?: readonly string[]) => Gauge
  /** Registers a histogram, with the same arguments as `counter`. */
  readonly histogram: (name: string, help: string, labelNames?: readonly string[]) => Histogram
}

const nothing = (): void => undefined

/** A logger that discards all messages. */
export const silentLogger: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing }

/** A meter that discards all measurements. */
export const silentMeter: Meter = {
  counter: () => ({ add: nothing }),
  gauge: () => ({ set: nothing }),
  histogram: () => ({ observe: nothing }),
}
