/** The end of a demonstration that stays up. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** Runs `fleetctl console` on this terminal. Resolves after the signal has fired, also if the console fails earlier. */
export async function runConsoleUntilAborted(
  fleetctl: string,
  env: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return
  const child = spawn(process.execPath, [fleetctl, 'console'], { env, stdio: 'inherit', signal })
  // The signal's abort arrives as an error, before the process has ended.
  await new Promise((resolve) => child.on('error', () => undefined).on('close', resolve))
  if (signal.aborted) return
  // A pending promise alone does not keep a process alive.
  const alive = setInterval(() => undefined, 60_000)
  await once(signal, 'abort')
  clearInterval(alive)
}
