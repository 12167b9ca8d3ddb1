/** Progress messages of the lab, separate from its results. */
export type Progress = {
  /** Reports the current step. May be called repeatedly to update the text. */
  readonly step: (text: string) => void
  /** The current step is done. */
  readonly done: (text: string) => void
}

/** Discards all progress messages. */
export const silentProgress: Progress = { step: () => undefined, done: () => undefined }

/**
 * Writes progress to a stream. On a terminal, the current step rewrites one line; otherwise it prints at most one line
 * every five seconds. Each finished step prints a line.
 */
export function streamProgress(stream: NodeJS.WriteStream, indent = ''): Progress {
  let lastMs = performance.now()
  const width = (): number => Math.max(20, (stream.columns ?? 80) - 1)
  return {
    step: (text) => {
      if (stream.isTTY) {
        stream.write(`\r\x1b[2K${`${indent}${text}`.slice(0, width())}`)
        return
      }
      const nowMs = performance.now()
      if (nowMs - lastMs < 5000) return
      lastMs = nowMs
      stream.write(`${indent}${text}\n`)
    },
    done: (text) => {
      lastMs = performance.now()
      stream.write(`${stream.isTTY ? '\r\x1b[2K' : ''}${indent}${text}\n`)
    },
  }
}
