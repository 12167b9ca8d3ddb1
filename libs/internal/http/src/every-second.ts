/** One timer for the certificate checks of all listeners and streams of a thread, so that it wakes up once a second for them. */
import { msUntilWholeSecond } from '@cluster/prelude'

/** How often a peer is verified again although no file has changed, because CAs and CRLs expire too. */
export const reverifyIntervalMs = 60_000

const checks = new Set<() => void>()
let timer: NodeJS.Timeout | undefined

/** Calls `check` once a second, until the returned function is called. It does not keep the process alive. */
export function everySecond(check: () => void): () => void {
  if (checks.size === 0) schedule()
  checks.add(check)
  return () => {
    if (checks.delete(check) && checks.size === 0) clearTimeout(timer)
  }
}

function schedule(): void {
  timer = setTimeout(runChecks, msUntilWholeSecond(performance.now())).unref()
}

function runChecks(): void {
  schedule()
  for (const check of checks) check()
}
