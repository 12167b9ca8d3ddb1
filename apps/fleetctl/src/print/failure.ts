/** Formats API and connection errors, with the original fleetctl's wording where scripts may depend on it. */
import { exitCodes, isInterruption } from '@cluster/cli'
import { isFleetApiError } from '@cluster/fleet-api'
import { ClusterError, describeError } from '@cluster/prelude'
import type { Context } from '../context.ts'

/** Invalid flags or configuration, or a tunnel that cannot be opened. */
export class SettingsError extends ClusterError<'fleetctl/invalid-settings' | 'fleetctl/tunnel-failed'> {
  override readonly name = 'SettingsError'
}

export type Failure = {
  /** One line; the original's text where it has one. */
  readonly message: string
  /** Further lines: the cause and the remedy. */
  readonly more: readonly string[]
}

/**
 * Formats an error. A 4xx response reads as in the original (`googleapi: Error …`); a 5xx response shows fleetd's own
 * reason.
 *
 * @throws the error itself if it is an interruption
 */
export function describeFailure(error: unknown): Failure {
  if (isInterruption(error)) throw error
  if (isFleetApiError(error) && error.answer !== undefined) {
    const { status, message, reasons = [] } = error.answer
    if (status >= 500) {
      const [first = message] = reasons
      const said = `fleetd cannot do it now (HTTP ${status})${first === '' ? '' : `: ${first}`}`
      return { message: said, more: reasons.length > 0 || error.hint === undefined ? reasons.slice(1) : [error.hint] }
    }
    const said =
      message === '' ? `no fleetd gives such an answer (HTTP ${status})` : `googleapi: Error ${status}: ${message}`
    return { message: said, more: error.hint === undefined ? [] : [error.hint] }
  }
  const [message = 'unknown error', ...more] = describeError(error)
  return { message, more: more.filter((line, index) => !isSaid(line, more[index - 1])) }
}

/** Whether a raw system error (`connect ENOENT …`) only repeats the explanation on the previous line. */
const isSaid = (line: string, before: string | undefined): boolean =>
  /^(connect|read|write) E[A-Z]+\b/.test(line) && before?.endsWith(' failed') === false

/** Prints the error after `prefix`, then its cause and remedy. Returns exit code 1. */
export function printFailure({ io }: Pick<Context, 'io'>, prefix: string, error: unknown): number {
  const { message, more } = describeFailure(error)
  io.stderr.write([`${prefix}${message}`, ...more].map((line) => `${line}\n`).join(''))
  return exitCodes.failed
}
