/** A service manager in memory, in which a start waits behind the gate of a pause. */

import type { ServiceState, Units } from '@cluster/backup'
import type { Clock } from '@cluster/prelude'

const running = {
  isOneshot: false,
  isNotify: false,
  activeState: 'active',
  subState: 'running',
  hasExecStop: false,
  hasQueuedJob: false,
  isTriggered: false,
}

/** A service that no test has changed is running. `clock` times the limit of a gate. */
export function createFakeUnits(clock: Pick<Clock, 'sleep'>) {
  const services = new Map<string, ServiceState>()
  const gates = new Set<{ readonly holds: readonly string[]; readonly end: () => void }>()
  /** `stop NAME` and `start NAME`, in their order. */
  const events: string[] = []
  /** What `exec` runs, by the last word of the command. Each gives its exit code. */
  const programs = new Map<string, (print: (line: string) => void, signal: AbortSignal) => Promise<number> | number>()
  const get = (name: string): ServiceState => services.get(name) ?? { ...running, name }
  const set = (name: string, state: Partial<ServiceState>): void => void services.set(name, { ...get(name), ...state })

  function startQueued(): void {
    for (const { name, hasQueuedJob } of services.values()) {
      if (!hasQueuedJob || [...gates].some(({ holds }) => holds.includes(name))) continue
      set(name, { activeState: 'active', subState: 'running', hasQueuedJob: false })
      events.push(`start ${name}`)
    }
  }

  const port: Units = {
    async states(names, signal) {
      signal.throwIfAborted()
      return names.map(get)
    },
    async restart(names) {
      for (const name of names.filter((each) => get(each).activeState !== 'inactive')) {
        set(name, { activeState: 'inactive', subState: 'dead', hasQueuedJob: true })
        events.push(`stop ${name}`)
      }
      startQueued()
    },
    async exec(name, command, onLine, signal) {
      events.push(`exec ${name}`)
      return (await programs.get(command.at(-1) ?? '')?.(onLine, signal)) ?? 127
    },
    openGate({ holds, limitMs }) {
      const closing = new AbortController()
      const gate = { holds, end: () => closing.abort() }
      gates.add(gate)
      const ended = clock.sleep(limitMs, closing.signal).then(() => {
        gates.delete(gate)
        startQueued()
        return ''
      })
      return { ended, pipe: undefined, waitUntilHolding: async () => undefined, close: gate.end }
    },
  }
  const endGates = (): void => {
    for (const { end } of gates) end()
  }
  return { port, events, programs, get, set, endGates }
}
