/** Enqueues a stop job and waits until the unit is inactive or failed. */

import type { Clock } from '@cluster/prelude'
import type { UnitChangeEmitter } from '@cluster/unit-manager'
import { hasEnded, SystemdError } from '@cluster/unit-manager'
import type { UnitWatch } from './unit-watch.ts'

export type StopOptions = {
  readonly requestStop: () => Promise<void>
  readonly watch: Pick<UnitWatch, 'settled' | 'runtimeOf'>
  readonly hub: UnitChangeEmitter
  readonly timeoutMs: number
  readonly clock: Clock
  /** @throws SystemdError `systemd/unavailable` when the connection is lost */
  readonly requireConnection: () => void
}

/** @throws SystemdError `systemd/refused` when systemd could not stop it, `systemd/timeout` */
export async function stopAndWait(name: string, options: StopOptions): Promise<void> {
  const { requestStop, watch, hub, timeoutMs, clock, requireConnection } = options
  const late = new AbortController()
  const changes = hub.listen(late.signal)[Symbol.asyncIterator]()
  const done = new AbortController()
  const giveUp = (): void => late.abort()
  clock.sleep(timeoutMs, done.signal).then(giveUp, giveUp)
  try {
    await requestStop()
    for (;;) {
      await watch.settled()
      const seen = watch.runtimeOf(name)
      if (seen === undefined || (hasEnded(seen.activeState) && seen.job?.result !== 'running')) return
      const isStopping = seen.lingering !== undefined || (seen.job?.kind === 'stop' && seen.job.result === 'running')
      if (!isStopping) {
        throw new SystemdError('systemd/refused', `${name} is still up: systemd could not stop it`, {
          hint: `see what keeps it with systemctl status ${name}, then try again`,
        })
      }
      const next = await changes.next()
      if (next.done === true) break
    }
    requireConnection()
    throw new SystemdError('systemd/timeout', `${name} has not ended ${timeoutMs} ms after it was asked to stop`, {
      hint: `its file stays until it has ended; see systemctl status ${name}, TimeoutStopSec= in the unit`,
    })
  } finally {
    done.abort()
    late.abort()
  }
}
