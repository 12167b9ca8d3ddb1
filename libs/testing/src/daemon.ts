/** One fleetd inside this process, with defaults for every port that a test does not care about. */
import { createFleet, type Fleet, type FleetMachine, type FleetOptions } from '@cluster/fleet'
import { createHandle, type Handle, seededRandom, silentLogger, silentMeter } from '@cluster/prelude'

/** The options of `createFleet`. By default, logs and metrics are discarded, health checks pass, and randomness is seeded. */
export type TestDaemonOptions = Pick<FleetOptions, 'kv' | 'units' | 'clock'> &
  Partial<Omit<FleetOptions, 'machine'>> & { readonly machine: Pick<FleetMachine, 'id'> & Partial<FleetMachine> }

/**
 * A running fleetd, from `startTestDaemon`. `close` shuts it down gracefully. The shutdown may sleep: with a manual
 * clock, advance it meanwhile.
 */
export type TestDaemon = Handle & { readonly fleet: Fleet }

/** Starts a fleetd on any store and any clock. It registers its machine in the background. */
export async function startTestDaemon({ machine, ...options }: TestDaemonOptions): Promise<TestDaemon> {
  const fleet = await createFleet({
    version: '1.0.0',
    random: seededRandom(1),
    log: silentLogger,
    meter: silentMeter,
    prober: async () => undefined,
    ...options,
    machine: { bootId: 'boot-1', publicIp: '', metadata: {}, ...machine },
  })
  const abort = new AbortController()
  const ended = fleet.run(abort.signal)
  return {
    fleet,
    ...createHandle(() => {
      abort.abort()
      return ended
    }),
  }
}
