/** A seed that has failed is run again, with every message in its transcript. */
import type { SimOutcome } from '@cluster/testing/internal/sim'

/** The rerun, if it has failed in the same way. Otherwise the first run, so that its violation is not lost. */
export function withDetails(first: SimOutcome, rerun: SimOutcome): SimOutcome {
  if (rerun.violation === first.violation && rerun.atMs === first.atMs) return rerun
  const warning = `the seed does not determine this run: a second one ended with ${rerun.violation ?? 'no violation'}`
  return { ...first, transcript: [...first.transcript, warning] }
}
