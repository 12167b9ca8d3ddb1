/**
 * A daemon's lifecycle: signals become an AbortSignal, resources are closed in reverse order, and the shutdown has a
 * deadline. No other code handles signals or exit codes.
 */
import {
  type Clock,
  createSerialQueue,
  describeError,
  InvariantError,
  isClusterError,
  type Logger,
  releaseMemoryWhenIdle,
  systemClock,
} from '@cluster/prelude'
import { DaemonError } from './errors.ts'
import { redactUrlCredentials } from './printable.ts'
import { nodeProcessControl, type ProcessControl } from './process-host.ts'

export type DaemonLifecycle = {
  /** Fires on SIGTERM, SIGINT or a closed terminal. `main` should then finish essential work and return. */
  readonly signal: AbortSignal
  /** Registers a resource to close at shutdown. Resources are closed in reverse order. */
  readonly onClose: (what: string, close: () => Promise<void> | void) => void
  /**
   * Registers a handler for SIGHUP. Handlers run one at a time, and an error is only logged. A daemon without a
   * handler, or whose terminal was closed, stops on SIGHUP instead, so register it before any slow start-up work.
   */
  readonly onReload: (reload: () => Promise<void> | void) => void
  /** Starts the shutdown's deadline again. Call it while the shutdown waits for something that makes progress. */
  readonly extendShutdown: () => void
}

export type DaemonOptions = {
  /** The log line with which the shutdown starts. */
  readonly stoppingMessage?: string | undefined
  readonly name: string
  /** The daemon's main loop. Returning exits with 0; throwing prints the error and exits with another code. */
  readonly main: (context: DaemonLifecycle) => Promise<void>
  readonly log: Logger
  /** Time from the signal to a forced exit. Default: 30 s, well below systemd's TimeoutStopSec of 90 s. */
  readonly shutdownTimeoutMs?: number
  readonly clock?: Clock
  /** Replaces the real process in tests. */
  readonly host?: ProcessControl
}

/** The exit code for an error that ends a daemon: 2 for a usage error, otherwise 1. */
export const exitCodeForError = (error: unknown): number => (isClusterError(error, 'daemon/usage') ? 2 : 1)

/** Runs `main` to its end and sets the exit code of the process. Never rejects. */
export async function runDaemon({
  name,
  main,
  log,
  shutdownTimeoutMs = 30_000,
  clock = systemClock,
  host = nodeProcessControl,
  stoppingMessage = 'stopping',
}: DaemonOptions): Promise<void> {
  const stop = new AbortController()
  const ended = new AbortController()
  const closers: { what: string; close: () => Promise<void> | void }[] = []
  const reloads: (() => Promise<void> | void)[] = []
  const enqueue = createSerialQueue()

  let deadlineMs = 0
  const extendShutdown = (): void => {
    deadlineMs = clock.monotonicMs() + shutdownTimeoutMs
  }
  const untilDeadline = async (): Promise<void> => {
    while (!ended.signal.aborted && clock.monotonicMs() < deadlineMs)
      await clock.sleep(deadlineMs - clock.monotonicMs(), ended.signal)
  }

  const end = (reason: string): void => {
    if (stop.signal.aborted) return
    log.info(stoppingMessage, { reason })
    stop.abort()
    extendShutdown()
    void untilDeadline().then(() => {
      if (ended.signal.aborted) return
      const late = new DaemonError('daemon/shutdown-timeout', `not stopped ${shutdownTimeoutMs} ms after ${reason}`, {
        hint: 'the process is killed; the last lines of the log say what it was waiting for',
      })
      report(late)
      host.exit(1)
    })
  }

  const print = (text: string): void => host.printError(`${redactUrlCredentials(text)}\n`)
  const report = (error: unknown): void => {
    for (const line of describeError(error).flatMap((one) => one.split('\n'))) print(`${name}: ${line}`)
    // An unexpected error is a bug, so print its stack.
    if (!isClusterError(error) && error instanceof Error && error.stack !== undefined) print(error.stack)
  }

  const onSignal = (signalName: string): void => {
    // The shutdown is complete: a late second signal must not turn it into a failure.
    if (ended.signal.aborted) return
    if (stop.signal.aborted) {
      // When a terminal closes, both the kernel and the shell send SIGHUP. That is not a request to exit at once.
      if (signalName === 'SIGHUP') return
      print(`${name}: ${signalName} again: ended at once`)
      host.exit(130)
    } else end(signalName)
  }
  const reload = async (): Promise<void> => {
    for (const one of reloads) {
      try {
        await one()
      } catch (error) {
        log.error('reload failed; the old configuration stays in use', { error })
      }
    }
  }
  host.listen({
    terminate: onSignal,
    reload: () => {
      if (reloads.length > 0) void enqueue(reload)
      return reloads.length > 0
    },
    // The state is unknown after an uncaught error: report it and exit, so that the init system restarts the daemon.
    uncaught: (error) => {
      report(error)
      host.exit(1)
    },
  })

  releaseMemoryWhenIdle()

  let code = 0
  try {
    await main({
      signal: stop.signal,
      onClose: (what, close) => void closers.push({ what, close }),
      extendShutdown,
      onReload: (one) => void reloads.push(one),
    })
  } catch (error) {
    if (error instanceof InvariantError || !isAbortBy(error, stop.signal)) {
      report(error)
      code = exitCodeForError(error)
    }
  }
  end('the end of main')
  for (const { what, close } of closers.reverse()) {
    try {
      await close()
    } catch (error) {
      log.error('closing failed', { what, error })
      code = code === 0 ? 1 : code
    }
  }
  ended.abort()
  host.finish(code)
}

/** Whether an error merely results from the stop signal. */
const isAbortBy = (error: unknown, signal: AbortSignal): boolean =>
  signal.aborted && (error === signal.reason || (error instanceof Error && error.name === 'AbortError'))
