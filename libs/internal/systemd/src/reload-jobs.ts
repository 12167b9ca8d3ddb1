/** Reloads a service and waits for the end of systemd's job. */
import { SystemdError, unitReloadError } from '@cluster/unit-manager'
import type { BusSignal } from './bus.ts'
import { managerInterface } from './systemd-bus.ts'
import type { SystemdClient } from './systemd-client.ts'

/** A reload that waits. `results` has the jobs that have ended since it began: a signal can overtake the reply. */
type Waiter = { readonly unit: string; readonly results: Map<unknown, unknown>; isLost: boolean; wake: () => void }

export function createReloadJobs(call: SystemdClient['call']) {
  const waiters = new Set<Waiter>()
  return {
    /** @throws SystemdError as `UnitManager.reloadUnit` */
    async reload(unit: string): Promise<void> {
      const waiter: Waiter = { unit, results: new Map(), isLost: false, wake: () => undefined }
      waiters.add(waiter)
      try {
        // The mode `fail` keeps the reload from canceling a stop.
        const request = { what: `reload of ${unit}`, member: 'ReloadUnit', signature: 'ss', body: [unit, 'fail'] }
        const [job] = (await call(request)) ?? []
        while (!waiter.results.has(job)) {
          if (waiter.isLost)
            throw new SystemdError('systemd/unavailable', `systemd was lost during the reload of ${unit}`)
          await new Promise<void>((resolve) => {
            waiter.wake = resolve
          })
        }
        const result = waiter.results.get(job)
        if (result !== 'done') throw unitReloadError(unit, result === 'invalid' ? 'not-running' : 'failed')
      } finally {
        waiters.delete(waiter)
      }
    },
    onSignal({ interface: from, member, body: [, job, unit, result] }: BusSignal): void {
      if (from !== managerInterface || member !== 'JobRemoved') return
      for (const waiter of waiters) {
        if (waiter.unit !== unit) continue
        waiter.results.set(job, result)
        waiter.wake()
      }
    },
    /** Fails the reloads that wait, because their signal may have been missed. */
    onConnectionLost(): void {
      for (const waiter of waiters) {
        waiter.isLost = true
        waiter.wake()
      }
    },
  }
}
