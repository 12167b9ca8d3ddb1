/**
 * Runs `HealthCheck=exec` in the sandbox of its unit. Each run of a unit gets one companion unit (companion-unit.ts): a
 * shell that reads its commands from a socket of this process. A unit for each probe would cost eight times the CPU, and
 * two lines in the journal.
 *
 * When the socket closes, also because this process has died, the shell exits and systemd kills all that is left.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, rmSync, symlinkSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { describeExecProbe, describeExecTimeout, type HealthProber, SystemdError } from '@cluster/unit-manager'
import { noSuchUnitErrorName } from './bus-errors.ts'
import { companionName, renderCompanion, requireSameSettings } from './companion-unit.ts'
import { linkPath, readService } from './loaded-service.ts'
import type { SystemdClient } from './systemd-client.ts'

type Companion = { readonly name: string; readonly socket: Socket }

const connectTimeoutMs = 10_000
const outputBytesMax = 1024 * 1024
const keptOutputLength = 4096

/** Creates the prober. `folder` has the unit file of each companion, and its socket until it has connected. */
export function createExecProber(folder: string, systemd: SystemdClient): HealthProber<'exec'> {
  const companions = new WeakMap<AbortSignal, Companion>()
  let leftovers: Promise<unknown> | undefined
  return async ({ unit, command, timeoutMs }, signal) => {
    if (leftovers === undefined) {
      ensureDirectory(folder, 0o700)
      const names = readdirSync(folder).filter((name) => name.endsWith('.service'))
      leftovers = Promise.allSettled(names.map((name) => removeCompanion(name, folder, systemd)))
    }
    await leftovers
    let companion = companions.get(signal)
    if (companion === undefined || companion.socket.destroyed) {
      companion = await startCompanion(unit, folder, systemd)
      companions.set(signal, companion)
      const { socket } = companion
      const close = (): void => void socket.destroy()
      signal.addEventListener('abort', close)
      socket.on('close', () => signal.removeEventListener('abort', close))
      if (signal.aborted) close()
    }
    return runCommand(companion, command, timeoutMs)
  }
}

/** Runs one probe in a companion's shell. A probe that does not end by itself ends the companion. */
function runCommand({ name, socket }: Companion, command: string, timeoutMs: number): Promise<string | undefined> {
  const token = randomBytes(8).toString('hex')
  const endLine = new RegExp(`\\n${token} (\\d+)\\n`)
  // `timeout` makes a process group, which is killed afterwards: background processes must not pile up.
  const script = [
    `/usr/bin/timeout -s KILL ${(timeoutMs + 100) / 1000} /bin/sh -c '${command.replaceAll("'", `'\\''`)}' & wait $!`,
    `status=$?; kill -9 -$! 2>/dev/null; printf '\\n${token} %s\\n' $status\n`,
  ].join('\n')
  return new Promise((resolve) => {
    const bytesBefore = socket.bytesRead
    let output = ''
    const finish = (result: string | undefined): void => {
      clearTimeout(timer)
      socket.off('data', onData).off('close', onClose).pause()
      resolve(result)
    }
    const abandon = (why: string): void => {
      finish(why)
      socket.destroy()
    }
    const onClose = (): void => finish(`the check cannot be run: see journalctl -u ${name}`)
    const onData = (text: string): void => {
      // Only whole lines are dropped: the rest of a secret that was cut could not be masked.
      output = output.slice(Math.max(0, output.lastIndexOf('\n', output.length - keptOutputLength))) + text
      const end = endLine.exec(output)
      if (end !== null) finish(describeExecProbe(Number(end[1]), output.slice(0, end.index)))
      else if (socket.bytesRead - bytesBefore > outputBytesMax) abandon('the check printed more than 1 MiB')
    }
    const timer = setTimeout(abandon, timeoutMs, describeExecTimeout(timeoutMs))
    socket.on('data', onData).on('close', onClose).resume()
    socket.write(script)
  })
}

/** @throws SystemdError `systemd/unavailable`, `systemd/refused`, `systemd/timeout` */
async function startCompanion(unit: string, folder: string, systemd: SystemdClient): Promise<Companion> {
  const id = randomBytes(4).toString('hex')
  const name = companionName(unit, id)
  const path = join(folder, id)
  const service = await readService(unit, systemd, 'health')
  const text = renderCompanion(service, path)
  // If systemd cannot be reached, the next process removes the files.
  const remove = () => removeCompanion(name, folder, systemd).catch(() => undefined)
  ensureDirectory(folder, 0o700)
  let socket: Socket | undefined
  const server = createServer({ pauseOnConnect: true }, (accepted) => {
    socket = accepted.setEncoding('utf8').on('error', () => accepted.destroy())
  }).listen(path)
  const limit = new AbortController()
  const timer = setTimeout(() => limit.abort(), connectTimeoutMs)
  try {
    await once(server, 'listening')
    writeFileAtomicSync(join(folder, name), text, { mode: 0o644 })
    // systemd reads a new unit on first use. `LinkUnitFiles` would make it ask for a daemon-reload.
    symlinkSync(join(folder, name), linkPath(name, systemd))
    requireSameSettings(service, await readService(name, systemd, 'health'))
    await systemd.call({ what: `start of ${name}`, member: 'StartUnit', signature: 'ss', body: [name, 'fail'] })
    while (socket === undefined) await once(server, 'connection', { signal: limit.signal })
    socket.on('close', () => void remove())
    return { name, socket }
  } catch (error) {
    socket?.destroy()
    await remove()
    if (!limit.signal.aborted) throw error
    throw new SystemdError('systemd/timeout', `the check cannot be run: see journalctl -u ${name}`)
  } finally {
    clearTimeout(timer)
    server.close()
  }
}

/** Stops the companion first, because the service can keep its shell from exiting. */
async function removeCompanion(name: string, folder: string, systemd: SystemdClient): Promise<void> {
  const stop = { member: 'StopUnit', signature: 'ss', body: [name, 'replace'], ignoredErrors: [noSuchUnitErrorName] }
  await systemd.call({ what: `stop of ${name}`, ...stop })
  for (const path of [linkPath(name, systemd), join(folder, name)]) rmSync(path, { force: true })
}
