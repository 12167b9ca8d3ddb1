/** systemd sends the same signal for a restart and for a stop, so this file asks `systemctl list-jobs` which it is. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'

/** Whether systemd is restarting this process's service. False if systemctl fails or does not answer in time. */
export async function isSystemdRestartingService(): Promise<boolean> {
  try {
    const [, unit] = /\/([^/\n]+\.service)$/m.exec(await readFile('/proc/self/cgroup', 'utf8')) ?? []
    if (unit === undefined) return false
    const words = ['list-jobs', '--no-legend', '--full', '--', unit]
    return / restart /.test((await promisify(execFile)('systemctl', words, { timeout: 3000 })).stdout)
  } catch {
    return false
  }
}
