/** The state of a fake systemd whose PID 1 is frozen. */
import type { Clock } from '@cluster/prelude'
import { SystemdError, type UnitRuntimeState } from '@cluster/unit-manager'

type UnitStates = ReadonlyMap<string, UnitRuntimeState>

export function createFakeHang(clock: Clock) {
  let current: { readonly states: UnitStates; readonly deferred: (() => void)[] } | undefined
  return {
    /** The units as systemd has last reported them; `undefined` while it answers. */
    frozenStates: (): UnitStates | undefined => current?.states,
    begin(states: UnitStates): void {
      current ??= { states, deferred: [] }
    },
    /** systemd catches up on the timeouts and exits that it has missed. */
    end(): void {
      const deferred = current?.deferred ?? []
      current = undefined
      for (const act of deferred) act()
    },
    /** Does the work of systemd now, or at the end of the hang. */
    whenRunning: (act: () => void): void => void (current === undefined ? act() : current.deferred.push(act)),
    /** Resolves when systemd answers a request. @throws SystemdError `systemd/timeout` */
    async answer(timeoutMs: number): Promise<void> {
      const answered = new AbortController()
      if (current === undefined) return
      current.deferred.push(() => answered.abort('answered'))
      await clock.sleep(timeoutMs, answered.signal)
      if (!answered.signal.aborted)
        throw new SystemdError('systemd/timeout', `no answer from systemd within ${timeoutMs} ms`)
    },
  }
}
