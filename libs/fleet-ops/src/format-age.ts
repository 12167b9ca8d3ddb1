/** Durations and times for people. */

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const

/** A duration in its largest whole unit: `40 s`, `12 min`, `6 d`. A negative one, from clock skew, is `0 s`. */
export function formatAge(ms: number): string {
  const [name, size] = units.find(([, size]) => ms >= size) ?? ['s', 1000]
  return `${Math.max(0, Math.floor(ms / size))} ${name}`
}

/** An RFC 3339 time in UTC, to the minute: `2030-01-01 12:00 UTC`. */
export const formatUtcMinute = (time: string | number): string =>
  `${(typeof time === 'string' ? time : new Date(time).toISOString()).slice(0, 16).replace('T', ' ')} UTC`
