/** Runs one command as `fleetctl exec` does, for a program that has no unit manager. */
import { resolve } from 'node:path'
import { silentLogger, systemClock } from '@cluster/prelude'
import { defaultUnitsDirectory, type UnitSession } from '@cluster/unit-manager'
import { createSystemdClient, systemBusAddress } from './systemd-client.ts'

const outputBytesMax = 1024 * 1024

const ignore = (): void => undefined

/**
 * Runs a command without input in a running service, or in its container: with its user, environment and sandbox. The
 * command ends with the service, with this process, and when the signal fires.
 *
 * @param onLine receives the whole lines in the first MiB of both output streams
 * @returns the exit code, or 128 plus the number of the fatal signal
 * @throws SystemdError `systemd/refused`, `systemd/unavailable`
 */
export async function runInService(
  unit: string,
  command: readonly string[],
  onLine: (line: string) => void,
  signal: AbortSignal,
): Promise<number> {
  const systemd = createSystemdClient({
    address: systemBusAddress,
    callTimeoutMs: 25_000,
    clock: systemClock,
    log: silentLogger,
    onSignal: ignore,
    onReloaded: ignore,
    onConnectionChanged: ignore,
  })
  const ended = new AbortController()
  try {
    await systemd.open()
    const { openSession } = await import('./sessions.ts')
    const folder = resolve(defaultUnitsDirectory, '..', 'sessions')
    const until = AbortSignal.any([signal, ended.signal])
    const session = await openSession({ unit, command, mode: 'exec' }, folder, systemd, until)
    session.endInput()
    await readLines(session.output, onLine)
    return await session.exitCode
  } finally {
    ended.abort()
    systemd.close()
  }
}

/** It passes on no part of a line, because a secret that was cut could not be masked. */
async function readLines(output: UnitSession['output'], onLine: (line: string) => void): Promise<void> {
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() }
  const unfinished = { stdout: '', stderr: '' }
  let size = 0
  for await (const { stream, bytes } of output) {
    size += bytes.length
    if (size > outputBytesMax) continue
    const lines = (unfinished[stream] + decoders[stream].decode(bytes, { stream: true })).split('\n')
    unfinished[stream] = lines.pop() ?? ''
    for (const line of lines) onLine(line)
  }
  for (const line of Object.values(unfinished)) if (line !== '' && size <= outputBytesMax) onLine(line)
}
