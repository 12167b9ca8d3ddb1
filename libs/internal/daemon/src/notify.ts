/**
 * Reports the daemon's state to systemd: ready, stopping, status and watchdog (sd_notify(3)).
 *
 * Node cannot send datagrams to a Unix socket, so each message is sent by a `systemd-notify` child process. As root, it
 * sends with our PID and any NotifyAccess= works. As another user, the message comes from the child, so the unit needs
 * NotifyAccess=all (or exec). Abstract sockets work too.
 */
import { spawn } from 'node:child_process'
import type { Clock, Logger } from '@cluster/prelude'

export type SystemdNotifier = {
  /** Sends READY=1: start-up is complete, and units ordered after this one may start. */
  readonly ready: (status?: string) => Promise<void>
  /** One line for `systemctl status`. */
  readonly status: (status: string) => Promise<void>
  readonly stopping: () => Promise<void>
  /** Asks systemd to allow at least this long, from now, for the current start or stop. */
  readonly extendTimeout: (ms: number) => Promise<void>
  /** Sends WATCHDOG=1 every half WatchdogSec= until the signal fires. Returns at once if the watchdog is off. */
  readonly keepAlive: (signal: AbortSignal) => Promise<void>
}

export type SystemdNotifierOptions = {
  /** Where NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID are read. */
  readonly environment: Readonly<Record<string, string | undefined>>
  /** This process's ID, compared with WATCHDOG_PID. */
  readonly pid: number
  readonly clock: Clock
  readonly log: Logger
  /** Runs `systemd-notify` with these arguments; the default starts the program. */
  readonly send?: (assignments: readonly string[]) => Promise<void>
}

/** Creates a notifier, which does nothing without NOTIFY_SOCKET. A failure to send is logged once and is not fatal. */
export function createSystemdNotifier({
  environment,
  pid,
  clock,
  log,
  send = systemdNotify,
}: SystemdNotifierOptions): SystemdNotifier {
  const isAsked = (environment['NOTIFY_SOCKET'] ?? '') !== ''
  const watchdogMs = isAsked ? watchdogOf(environment, pid) : undefined
  let hasWarned = false

  async function say(...assignments: readonly string[]): Promise<void> {
    if (!isAsked) return
    try {
      await send(assignments)
    } catch (error) {
      if (hasWarned) return
      hasWarned = true
      log.warn('cannot send the status to systemd', { error })
    }
  }

  return {
    ready: (status) => say('READY=1', ...(status === undefined ? [] : [statusOf(status)])),
    status: (status) => say(statusOf(status)),
    stopping: () => say('STOPPING=1'),
    extendTimeout: (ms) => say(`EXTEND_TIMEOUT_USEC=${ms * 1000}`),
    keepAlive: async (signal) => {
      if (watchdogMs === undefined) return
      while (!signal.aborted) {
        await say('WATCHDOG=1')
        await clock.sleep(watchdogMs / 2, signal)
      }
    },
  }
}

/** Control characters are replaced, because a newline would start another assignment. */
const statusOf = (status: string): string => `STATUS=${status.replaceAll(/\p{Cc}+/gu, ' ')}`

function watchdogOf(environment: SystemdNotifierOptions['environment'], pid: number): number | undefined {
  const microseconds = Number(environment['WATCHDOG_USEC'] ?? Number.NaN)
  const meantFor = environment['WATCHDOG_PID']
  if (!Number.isFinite(microseconds) || microseconds <= 0) return undefined
  return meantFor === undefined || meantFor === String(pid) ? microseconds / 1000 : undefined
}

function systemdNotify(assignments: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn('systemd-notify', assignments, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 5000 })
    let complaint = ''
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      complaint = (complaint + text).slice(0, 1000)
    })
    child.on('error', reject)
    child.on('close', (code) => {
      if (code === 0) resolve()
      else reject(new Error(`systemd-notify ended with ${code}: ${complaint.trim()}`))
    })
  })
}
