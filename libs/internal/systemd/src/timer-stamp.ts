/** The stamp file of a `Persistent=true` timer. systemd reads its modification time when the timer starts. */
import { stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { SystemdError } from '@cluster/unit-manager'

/** Implements `UnitManager.advanceTimerStamp`. @throws SystemdError `systemd/directory` */
export async function advanceTimerStamp(name: string, atMs: number, directory = '/var/lib/systemd/timers') {
  const path = join(directory, `stamp-${name}`)
  try {
    const { mtimeMs = 0 } = (await stat(path).catch(() => undefined)) ?? {}
    // systemd ignores a stamp from the future.
    if (mtimeMs >= atMs && mtimeMs <= Date.now()) return
    ensureDirectory(directory, 0o755)
    await writeFile(path, '')
    // Rounding must not put the stamp before the calendar time that it stands for, or that time would elapse again.
    const seconds = (atMs + 0.5) / 1000
    await utimes(path, seconds, seconds)
  } catch (cause) {
    const hint = `the timer would repeat or drop a run; let fleetd write to ${directory}`
    throw new SystemdError('systemd/directory', `cannot write ${path}`, { hint, cause })
  }
}
