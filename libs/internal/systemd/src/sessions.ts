/** Runs the commands of `fleetctl exec` and `fleetctl run`, each in a companion unit (session-unit.ts). */

import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { createSerialQueue } from '@cluster/prelude'
import { escapeVariables } from '@cluster/unit-file/internal'
import {
  SystemdError,
  sessionMarks,
  signalCommand,
  type UnitSession,
  type UnitSessionRequest,
} from '@cluster/unit-manager'
import { companionName, requireSameSettings } from './companion-unit.ts'
import { linkPath, readService } from './loaded-service.ts'
import { runAsTransientUnit } from './run-as-unit.ts'
import { openSessionSockets, openSessionTerminal } from './session-io.ts'
import { renderSessionUnit, runsContainer } from './session-unit.ts'
import type { SystemdClient } from './systemd-client.ts'

/**
 * Ends a session when its input closes, so also when fleetd dies: `KillMode=process` leaves this shell running, and it
 * ignores the SIGTERM that stops a backup's service. Further arguments are the command that kills the processes in a container.
 */
const guardScript = `trap '' TERM; unit=$1 link=$2 file=$3 path=$4; shift 4; read -r _
systemctl stop "$unit"
[ $# = 0 ] || systemd-run --quiet --collect --wait "$@"
systemctl reset-failed "$unit"; rm -f "$link" "$file" "$path".[012]`

/** Resolves to whether systemctl has succeeded. */
const systemctl = (args: readonly string[], signal?: AbortSignal): Promise<boolean> =>
  new Promise((resolve) => {
    const child = execFile('systemctl', args, { signal, killSignal: 'SIGKILL' }, () => undefined)
    child.on('close', (code) => resolve(code === 0))
  })

/** `ExecMainCode`, as in waitid(2). */
const [exited, killed, dumped] = [1, 2, 3]

/** Starts a session, as `OpenUnitSession` says. `folder` gets its unit file and its sockets. */
export async function openSession(
  request: UnitSessionRequest,
  folder: string,
  systemd: SystemdClient,
  signal: AbortSignal,
): Promise<UnitSession> {
  const unit = await readService(request.unit, systemd, 'session')
  const id = randomBytes(8).toString('hex')
  const name = companionName(unit.name, id, 'session')
  const [link, file, path] = [linkPath(name, systemd), join(folder, name), join(folder, id)]
  const marks = runsContainer(unit) ? sessionMarks(id) : undefined
  ensureDirectory(folder, 0o700)
  const io = await (request.terminal ? openSessionTerminal(request.terminal) : openSessionSockets(path))
  const killAll = marks === undefined ? [] : signalCommand(marks, 'KILL')
  const words = [name, link, file, path, ...killAll.map(escapeVariables)]
  const guard = spawn('/bin/sh', ['-c', guardScript, 'sh', ...words], { stdio: ['pipe', 'ignore', 'ignore'] })
  const guardEnded = once(guard, 'close').catch(() => undefined)
  // The terminal is closed last, because systemd resets the owner of its path, which the next session may get.
  const end = async (): Promise<void> => {
    guard.stdin?.destroy()
    await guardEnded
  }
  try {
    await once(guard, 'spawn')
    writeFileAtomicSync(file, renderSessionUnit(unit, request, id, io.files), { mode: 0o644 })
    symlinkSync(file, link)
    requireSameSettings(unit, await readService(name, systemd, 'session'), 'session')
    signal.throwIfAborted()
  } catch (error) {
    await end().finally(io.close)
    throw error
  }

  async function run(): Promise<number> {
    if (await systemctl(['start', '--', name], signal)) return 0
    const { ExecMainCode: code, ExecMainStatus: status } = (await readService(name, systemd, 'session')).properties
    if (code === exited || code === killed || code === dumped) return Number(status) + (code === exited ? 0 : 128)
    throw new SystemdError('systemd/refused', `the command was stopped with ${unit.name}, or could not start`, {
      hint: `on that machine: journalctl -u ${name}`,
    })
  }
  const exitCode = run().finally(() => end().finally(io.finish))
  const ended = exitCode.catch(() => undefined)
  signal.addEventListener('abort', () => void ended.then(io.close), { once: true })
  const enqueue = createSerialQueue()
  const pending = new Set<string>()
  return {
    ...io,
    exitCode,
    kill(given) {
      // As in the kernel, a signal that is pending is not queued again.
      if (pending.has(given)) return
      pending.add(given)
      void enqueue(async () => {
        pending.delete(given)
        if (marks === undefined) await systemctl(['kill', `--signal=${given}`, '--', name])
        else await runAsTransientUnit(signalCommand(marks, given.slice('SIG'.length)))
      })
    },
  }
}
