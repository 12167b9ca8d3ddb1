/** systemd sends the same signal for a restart, a stop and a shutdown, so this file asks `systemctl` which it is. */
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

/** Whether systemd is shutting the machine down or rebooting it. False if systemctl fails or does not answer in time. */
export const isSystemdShuttingDown = (): Promise<boolean> =>
  new Promise((resolve) => {
    // systemctl exits with 1 for every state but `running`, so only its output counts.
    execFile('systemctl', ['is-system-running'], { timeout: 3000 }, (_, stdout) =>
      resolve(stdout.trim() === 'stopping'),
    )
  })
