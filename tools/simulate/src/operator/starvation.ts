/** A fleetd that gets the processor only now and then, as on an overloaded virtual machine. */
import type { Kv } from '@cluster/kv'
import type { ManualClock } from '@cluster/testing'

export type Starvation = ReturnType<typeof createStarvation>

/** How long the process runs between two pauses. */
const turnMs = 300

export function createStarvation(clock: ManualClock) {
  let period = { fromMs: 0, toMs: 0, pauseMs: 0 }
  /** How long something that is due at this time must wait. */
  function delayAt(atMs: number): number {
    const { fromMs, toMs, pauseMs } = period
    return atMs >= toMs ? 0 : Math.min(toMs - atMs, Math.max(0, pauseMs - ((atMs - fromMs) % (pauseMs + turnMs))))
  }
  const sleep: ManualClock['sleep'] = (ms, signal) => clock.sleep(ms + delayAt(clock.nowMs() + ms), signal)
  return {
    /** The clock of that process, whose timers fire only while it runs. */
    clock: { ...clock, sleep },
    delayMs: (): number => delayAt(clock.nowMs()),
    isActive: (): boolean => clock.nowMs() < period.toMs,
    begin(pauseMs: number, lastsMs: number): void {
      period = { fromMs: clock.nowMs(), toMs: clock.nowMs() + lastsMs, pauseMs }
    },
  }
}

/** Makes each request of the connection wait for `delayMs()`. */
export function delayRequests(connection: Kv, clock: ManualClock, delayMs: () => number): void {
  const delayed =
    <Args extends unknown[], Value>(send: (...args: Args) => Promise<Value>) =>
    (...args: Args): Promise<Value> =>
      delayMs() === 0 ? send(...args) : clock.sleep(delayMs()).then(() => send(...args))
  Object.assign(connection, {
    range: delayed(connection.range.bind(connection)),
    get: delayed(connection.get.bind(connection)),
    put: delayed(connection.put.bind(connection)),
    delete: delayed(connection.delete.bind(connection)),
  })
}
