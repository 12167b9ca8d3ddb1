/** Durations as Go's time package writes them: `45s`, `1m30s`, `1.5h`, `250ms`. Here they are milliseconds. */

const unitsMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  // Go accepts both U+00B5 (micro sign) and U+03BC (Greek mu).
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
}

const part = /(\d+\.?\d*|\.\d+)(ns|us|\u00b5s|\u03bcs|ms|s|m|h)/g

/** Parses as Go's `time.ParseDuration`: only `0` needs no unit. Returns `undefined` for an invalid duration. */
export function parseGoDuration(text: string): number | undefined {
  const [, sign = '', size = ''] = /^([+-]?)(.*)$/s.exec(text) ?? []
  if (size === '0') return 0
  if (size === '' || size.replaceAll(part, '') !== '') return undefined
  let sum = 0
  for (const [, number = '', unit = ''] of size.matchAll(part)) {
    const ms = Number(number) * (unitsMs[unit] ?? Number.NaN)
    // Round to whole nanoseconds like Go: in floating point, 1.001 * 1000 is slightly less than 1001.
    sum += Number.isInteger(ms) ? ms : Math.round(ms * 1e6) / 1e6
  }
  return sign === '-' ? -sum : sum
}

/** As `time.Duration` prints itself: `2m54.840342797s`, `1.5ms`, `0s`. */
export function renderGoDuration(durationMs: number): string {
  const nanoseconds = Math.round(Math.abs(durationMs) * 1e6)
  const sign = durationMs < 0 && nanoseconds > 0 ? '-' : ''
  if (nanoseconds === 0) return '0s'
  if (nanoseconds < 1e3) return `${sign}${nanoseconds}ns`
  if (nanoseconds < 1e6) return `${sign}${trimZeros(nanoseconds / 1e3, 3)}µs`
  if (nanoseconds < 1e9) return `${sign}${trimZeros(nanoseconds / 1e6, 6)}ms`
  // Beyond about 100 days, nanoseconds exceed 2^53, so use the milliseconds.
  const ms = nanoseconds < Number.MAX_SAFE_INTEGER ? nanoseconds / 1e6 : Math.abs(durationMs)
  const minutes = Math.floor(ms / 60_000)
  const seconds = `${trimZeros((ms - minutes * 60_000) / 1000, 9)}s`
  if (minutes === 0) return `${sign}${seconds}`
  const hours = Math.floor(minutes / 60)
  return hours === 0 ? `${sign}${minutes}m${seconds}` : `${sign}${hours}h${minutes % 60}m${seconds}`
}

const trimZeros = (value: number, digits: number): string => value.toFixed(digits).replace(/\.?0+$/, '')
