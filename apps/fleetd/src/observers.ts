/** Runs the checks whose findings a machine with systemd publishes for `fleetctl status`. */
import { lookup } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import type { Fleet } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'
import { systemClock as clock, systemRandom as random } from '@cluster/prelude'
import type { DbusUnitManager } from '@cluster/systemd'
import { watchMemoryPressure } from './memory-pressure.ts'
import { watchNameResolution } from './name-resolution.ts'
import { probeOverlay } from './overlay-prober.ts'

type Parts = { readonly fleet: Fleet; readonly kv: Kv; readonly fleetPrefix: string; readonly units: DbusUnitManager }

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '')
const addressesOf = async (name: string) => (await lookup(name, { all: true })).map(({ address }) => address)

export async function runObservers({ fleet, kv, fleetPrefix, units: { readUsage } }: Parts, signal: AbortSignal) {
  const probe = async (address: string, mtu: number) =>
    (await import('@cluster/linux-net')).probeTunnel(address, mtu, { clock }, signal)
  const listRuleset = async () => (await import('@cluster/linux-net')).listRuleset({ clock }, signal)
  await Promise.all([
    watchMemoryPressure(
      { read, readUsage, clock, onChange: (memoryPressure) => fleet.reconfigure({ memoryPressure }) },
      signal,
    ),
    watchNameResolution(
      {
        read,
        clock,
        addressesOf,
        onChange: (resolvesNames) => fleet.reconfigure({ resolvesNames }),
      },
      signal,
    ),
    probeOverlay(
      {
        kv,
        fleetPrefix,
        read,
        probe,
        listRuleset,
        clock,
        random,
        onChange: (overlay) => fleet.reconfigure({ overlay }),
      },
      signal,
    ),
  ])
}
