/** Reboots this machine, and tells whether its package manager asks for that. */
import { execFile } from 'node:child_process'
import { access } from 'node:fs/promises'
import { SystemdError } from '@cluster/unit-manager'

/**
 * Queues the start of `reboot.target`. `systemctl reboot` would go through logind, which refuses while a user is logged in.
 *
 * @throws SystemdError `systemd/host`
 */
export const startRebootTarget = (): Promise<void> =>
  new Promise((resolve, reject) => {
    const args = ['start', '--no-block', '--no-ask-password', '--job-mode=replace-irreversibly', 'reboot.target']
    execFile('systemctl', args, { timeout: 30_000 }, (error, _, stderr) => {
      // The shutdown may end systemctl before it has exited.
      if (error === null || (error.signal === 'SIGTERM' && !error.killed)) resolve()
      else reject(new SystemdError('systemd/host', stderr.trim() || error.message))
    })
  })

/** Whether `/run/reboot-required` exists. On Debian, unattended-upgrades creates it for a new kernel. */
export const isRebootRequired = (): Promise<boolean> =>
  access('/run/reboot-required').then(
    () => true,
    () => false,
  )
