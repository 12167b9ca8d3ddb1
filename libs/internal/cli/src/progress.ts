/** A progress line on stderr. It appears only on a terminal and is erased when the wait ends. */
import type { Clock } from '@cluster/prelude'
import type { Io } from './io.ts'
import { eraseLine } from './terminal-text.ts'

export type Progress = {
  /** Replaces the line with this text, followed by the elapsed seconds. */
  readonly show: (text: string) => void
  /** Erases the line. Call it before printing anything else, and at the end. */
  readonly clear: () => void
}

/** A progress line that keeps silent for the first `quietMs`, so that quick commands do not flicker. */
export function startProgress(io: Io, clock: Clock, { quietMs = 1000 }: { readonly quietMs?: number } = {}): Progress {
  const startedMs = clock.monotonicMs()
  let isShown = false
  return {
    show: (text) => {
      const elapsedMs = clock.monotonicMs() - startedMs
      if (!io.stderr.isTerminal || elapsedMs < quietMs) return
      const line = `${text} (${Math.floor(elapsedMs / 1000)} s)`
      // Stay one column short of the width: a full line would wrap and could not be erased.
      io.stderr.write(`${eraseLine}${line.slice(0, (io.stderr.columns ?? 80) - 1)}`)
      isShown = true
    },
    clear: () => {
      if (isShown) io.stderr.write(eraseLine)
      isShown = false
    },
  }
}
