/** Runs one daemon until Ctrl-C, for the `npm start` of an app. The daemon's log goes to this terminal. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

export type ForegroundDaemon = {
  readonly program: string
  readonly args: readonly string[]
  /** Variables besides those of this process. */
  readonly env?: Readonly<Record<string, string>>
  /** The text to print once the daemon is ready. It is polled while it gives `undefined` or rejects. */
  readonly readyText: () => Promise<string | undefined>
}

/** How long a daemon may take to stop before it is killed. */
const stopTimeoutMs = 10_000

/** A signal that fires on Ctrl-C, SIGTERM or a closed terminal. A second Ctrl-C does not interrupt the cleanup. */
export function interruptionSignal(): AbortSignal {
  const interrupted = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => interrupted.abort())
  return interrupted.signal
}

/** Resolves when the daemon has exited: with 0 if the signal has stopped it, and otherwise with its exit code. */
export async function runInForeground(daemon: ForegroundDaemon, signal: AbortSignal): Promise<number> {
  if (signal.aborted) return 0
  // The daemon gets its own session, so that it receives one signal: npm and the terminal each pass Ctrl-C on.
  const child = spawn(process.execPath, [daemon.program, ...daemon.args], {
    detached: true,
    stdio: ['ignore', 'inherit', 'inherit'],
    env: { ...process.env, ...daemon.env },
  })
  const exited = once(child, 'exit')
  const stop = (): void => {
    child.kill('SIGTERM')
    setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs).unref()
  }
  signal.addEventListener('abort', stop, { once: true })
  while (child.exitCode === null && child.signalCode === null && !signal.aborted) {
    const text = await daemon.readyText().catch(() => undefined)
    if (text !== undefined) {
      process.stdout.write(text)
      break
    }
    await delay(100)
  }
  await exited
  signal.removeEventListener('abort', stop)
  return signal.aborted ? 0 : (child.exitCode ?? 1)
}
