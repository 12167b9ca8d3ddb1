/** Durations in Go's syntax, with a helpful error when the unit is missing. */
import { parseGoDuration, renderGoDuration } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'

/** Parses a duration to milliseconds. Only `0` needs no unit. The error says what was expected. */
export function parseDuration(text: string): Result<number, string> {
  const milliseconds = parseGoDuration(text)
  if (milliseconds === undefined) {
    const isBare = /^[+-]?\d+(?:\.\d+)?$/.test(text)
    return err(
      isBare
        ? `a duration needs a unit, such as ${text.replace(/^[+-]/, '')}s`
        : 'expected a duration such as 45s or 1m30s',
    )
  }
  return Math.abs(milliseconds) > Number.MAX_SAFE_INTEGER ? err('this duration is too long') : ok(milliseconds)
}

/** Renders a duration without zero parts: `1m30s`, `1h`, `0s`. `parseDuration` reads it back exactly. */
export const renderDuration = (milliseconds: number): string =>
  renderGoDuration(milliseconds).replaceAll(/(?<=[hm])0[ms]/g, '')
