/** Runs many real fleetd daemons in one process, each with its own store connection and a fake systemd. */
import { once } from 'node:events'
import type { Kv } from '@cluster/kv'
import { type Clock, type Meter, seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { createFakeSystemd, startTestDaemon, type TestDaemon } from '@cluster/testing'

export type MachineGroupOptions = {
  /** The number of the group's first machine; the others follow consecutively. */
  readonly first: number
  readonly count: number
  readonly agentView: 'cluster' | 'slice'
  readonly bootId: string
  /** Absent: fleetd's default. */
  readonly agentTtlSeconds: number | undefined
  /** The machines' boots are spread evenly over this time. */
  readonly withinMs: number
}

/** Counts of a group's operations since it booted. */
export type OperationCounts = { placements: number; starts: number; reads: number; writes: number; events: number }

export type GroupStatus = OperationCounts & {
  readonly registered: number
  /** The unit name of each running copy. */
  readonly running: readonly string[]
  /** How often the daemons have logged each warning or error. */
  readonly complaints: Readonly<Record<string, number>>
}

export type MachineGroup = {
  readonly census: () => Promise<GroupStatus>
  /** The last `count` machines lose their power. */
  readonly powerOff: (count: number) => Promise<void>
}

export function bootGroup(
  { first, count, agentView, agentTtlSeconds, bootId, withinMs }: MachineGroupOptions,
  connect: () => Kv,
  clock: Clock,
): MachineGroup {
  const work: OperationCounts = { placements: 0, starts: 0, reads: 0, writes: 0, events: 0 }
  const meter: Meter = {
    ...silentMeter,
    counter: (name) => ({
      add(labels) {
        if (name === 'fleet_engine_task_count_total' && labels?.['type'] === 'schedule') work.placements += 1
        if (name === 'fleet_agent_task_count_total' && labels?.['type'] === 'start') work.starts += 1
      },
    }),
  }
  const complaints: Record<string, number> = {}
  const complain = (message: string): void => {
    complaints[message] = (complaints[message] ?? 0) + 1
  }
  const machines = Array.from({ length: count }, (_, at) => {
    const power = new AbortController()
    const systemd = createFakeSystemd({ clock })
    let daemon: TestDaemon | undefined
    const run = async (): Promise<void> => {
      await clock.sleep((withinMs * at) / count, power.signal)
      const id = (first + at).toString(16).padStart(8, '0').repeat(4)
      daemon = await startTestDaemon({
        kv: counted(connect(), work),
        units: systemd.open(),
        machine: { id, bootId },
        config: { agentView, agentTtlSeconds },
        clock,
        random: seededRandom(first + at + 1),
        log: { ...silentLogger, warn: complain, error: complain },
        meter,
      })
      if (!power.signal.aborted) await once(power.signal, 'abort')
      await daemon.stop()
    }
    return { power, systemd, isRegistered: () => daemon?.fleet.isServing() === true, ended: run() }
  })
  return {
    census: async () => ({
      ...work,
      complaints,
      registered: machines.filter(({ isRegistered }) => isRegistered()).length,
      running: machines.flatMap(({ systemd }) => systemd.upNames()),
    }),
    async powerOff(some) {
      const dying = machines.splice(-some)
      for (const { power } of dying) power.abort()
      await Promise.all(dying.map(({ ended }) => ended))
    },
  }
}

function counted(kv: Kv, work: OperationCounts): Kv {
  const count = <Answer>(kind: 'reads' | 'writes', answer: Answer): Answer => {
    work[kind] += 1
    return answer
  }
  return {
    range: (...given) => count('reads', kv.range(...given)),
    get: (...given) => count('reads', kv.get(...given)),
    put: (...given) => count('writes', kv.put(...given)),
    delete: (...given) => count('writes', kv.delete(...given)),
    deletePrefix: (...given) => count('writes', kv.deletePrefix(...given)),
    async *watch(...given) {
      for await (const events of kv.watch(...given)) {
        work.events += events.length
        yield events
      }
    },
  }
}
