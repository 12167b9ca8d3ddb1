/** Durations in configuration: as Go writes them, with a word for a person who left out the unit. */
import { parseGoDuration, renderGoDuration } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'

/** Milliseconds; `0` is the only number that needs no unit. The error says what is expected. */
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

/** A duration as a person writes it: `1m30s`, `1h`, `0s`. Parses back to the same milliseconds. */
export const renderDuration = (milliseconds: number): string =>
  renderGoDuration(milliseconds).replaceAll(/(?<=[hm])0[ms]/g, '')
