/** Why a unit has no machine: the engine's explanation, as soon as it is clear that waiting would not help. */

import { paintFor } from '@cluster/cli'
import type { UnitExplanation } from '@cluster/fleet-api'
import { type UnitSource, whyOf } from '@cluster/fleet-ops'
import { backoffMs } from '@cluster/prelude'
import type { FleetContext } from '../context.ts'
import { readPicture, statesOf } from '../machines/read-picture.ts'
import { renderWhy } from '../print/why-report.ts'

const askAgainMsMax = 2000

/**
 * Asks the daemon what becomes of a unit, now and then.
 *
 * @param firstMs the time of the first question: the engine needs a moment to place a unit
 * @returns a function of the time, which gives a new answer when one is due
 */
export function askWhy(
  { fleet, signal }: FleetContext,
  unit: string,
  firstMs: number,
): (elapsedMs: number) => Promise<UnitExplanation | 'unsupported' | undefined> {
  let retry = 0
  let nextMs = firstMs
  return async (elapsedMs) => {
    if (elapsedMs < nextMs) return undefined
    const said = await fleet.why(unit, signal)
    const pauseMs = backoffMs({ initialMs: 400, maxMs: askAgainMsMax }, retry++)
    nextMs = said === 'unsupported' ? Number.POSITIVE_INFINITY : elapsedMs + pauseMs
    return said === 'no-such-unit' ? undefined : said
  }
}

/** Whether no machine that is up has the unit, and none will before something changes. */
export const isWaiting = (said: UnitExplanation | 'unsupported' | undefined): said is UnitExplanation =>
  typeof said === 'object' && said.situation === 'waiting'

/** Tells on stderr why no machine can run a unit, and what would help. */
export async function tellNowhere(context: FleetContext, said: UnitExplanation, source: UnitSource): Promise<void> {
  const { io, fleet, settings, signal } = context
  const picture = await readPicture(fleet, signal)
  const unit = picture.units.get(said.unit)
  if (unit === undefined) return
  const paint = paintFor(io.stderr, io.env, { noColor: settings.boolean('no-color') })
  const width = io.stderr.isTerminal ? (io.stderr.columns ?? 80) : undefined
  const answer = whyOf(said, unit, picture, source)
  io.stderr.write(
    renderWhy(answer, statesOf(picture, said.unit), {
      machines: picture.machines,
      paint,
      full: false,
      all: false,
      width,
    }),
  )
}
