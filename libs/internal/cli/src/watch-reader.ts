/**
 * Detects that the read end of a pipe was closed. Normally a failing write reveals that, but a command that follows a
 * quiet log never writes. Node cannot poll for it, so GNU tail(1) does: it exits with SIGPIPE when its stdout is
 * closed. With another tail, nothing is detected.
 */
import { spawn } from 'node:child_process'
import { fstatSync } from 'node:fs'

/** `gone` fires when the pipe's reader has closed it. Dispose of the watch when the command has finished writing. */
export type BrokenPipeWatch = Disposable & { readonly gone: AbortSignal }

export type WatchedPipe = {
  /** The pipe's file descriptor. If absent, nothing is watched. */
  readonly fd?: number | undefined
  /** This process's ID. */
  readonly pid?: number | undefined
  /** Aborted when the read end of the pipe is closed. */
  readonly gone: AbortController
}

/** Starts watching a pipe. The watch does not keep the process alive. */
export function watchForBrokenPipe({ fd, pid, gone }: WatchedPipe): BrokenPipeWatch {
  const watch = (stop: () => void): BrokenPipeWatch => ({ gone: gone.signal, [Symbol.dispose]: stop })
  if (fd === undefined || pid === undefined || !fstatSync(fd).isFIFO()) return watch(() => undefined)
  // `--pid` makes tail exit with this process; otherwise it would hold the write end of the pipe open.
  const tail = spawn('tail', ['-f', `--pid=${pid}`, '/dev/null'], { stdio: ['ignore', fd, 'ignore'] })
  tail.unref()
  tail.on('error', () => undefined)
  tail.on('exit', (_, signal) => {
    if (signal === 'SIGPIPE') gone.abort()
  })
  return watch(() => tail.kill())
}
