import type { MachineOverlay } from '@cluster/fleet-api'
import type { TunnelProbe } from '@cluster/net-state'
import { seededRandom } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { probeOverlay } from './overlay-prober.ts'

const subnetFile = 'FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.1.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n'
const routeTo = (third: number) => `flannel.1\t000${third}050A\t000${third}050A\t0003\t0\t0\t0\t00FFFFFF\t0\t0\t0\n`

async function start(routes = [2, 3, 4, 5, 6].map(routeTo).join('')) {
  const [clock, stopping] = [createManualClock(), new AbortController()]
  onTestFinished(() => stopping.abort())
  const kv = createModelKv({ clock })
  const [results, changes] = [new Map<string, TunnelProbe>(), [] as (MachineOverlay | undefined)[]]
  const firewall = { ruleset: '', reads: 0 }
  void probeOverlay(
    {
      ...{ kv, clock, fleetPrefix: '/fleet', random: seededRandom(1) },
      read: async (path) => (path.endsWith('route') ? routes : subnetFile),
      probe: async (address) => results.get(address) ?? 'answered',
      async listRuleset() {
        firewall.reads++
        return firewall.ruleset
      },
      onChange: (overlay) => void changes.push(overlay),
    },
    stopping.signal,
  )
  await clock.advance(0)
  return { clock, kv, results, firewall, changes, unreached: () => changes.map((overlay) => overlay?.unreached) }
}

it.each([
  ['silent', 'any'],
  ['only-small', 'full'],
] as const)(
  'a peer that is %s is published once, with the port of the tunnel, until it answers',
  async (result, size) => {
    const { clock, kv, results, unreached } = await start()
    await kv.put('/coreos.com/network/config', '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan","Port":4789}}')
    results.set('10.5.4.0', result)
    await clock.advance(600_000)
    results.clear()
    await clock.advance(30_000)
    expect(unreached()).toEqual([[], [{ subnet: '10.5.4.0/24', port: 4789, size }], []])
  },
)

it('a single failed probe, and an agent that is down, are not published', async () => {
  const { clock, kv, results, unreached } = await start(routeTo(2) + routeTo(3))
  await kv.put('/coreos.com/network/subnets/10.5.2.0-24', `{"PublicIP":"10.0.0.2","MachineID":"${'a'.repeat(32)}"}`)
  results.set('10.5.2.0', 'silent').set('10.5.3.0', 'silent')
  await clock.advance(21_000)
  results.delete('10.5.3.0')
  await clock.advance(600_000)
  expect(unreached()).toEqual([[]])
})

it('the peers of the udp backend come from its leases', async () => {
  const { clock, kv, results, unreached } = await start(
    'flannel0\t0000050A\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n',
  )
  await kv.put('/coreos.com/network/config', '{"Network":"10.5.0.0/16","Backend":{"Type":"udp"}}')
  await kv.put('/coreos.com/network/subnets/10.5.2.0-24', '{"PublicIP":"10.0.0.2"}')
  results.set('10.5.2.0', 'silent')
  await clock.advance(30_000)
  expect(unreached().at(-1)).toEqual([{ subnet: '10.5.2.0/24', port: 8285, size: 'any' }])
})

const bridgeRoute = 'docker0\t0001050A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n'
const dropping = 'table inet t {\n\tchain f {\n\t\ttype filter hook forward priority filter; policy drop;\n\t}\n}\n'

it('a chain that drops forwarded packets is published once, within a minute, until it is gone', async () => {
  const { clock, firewall, changes } = await start(routeTo(2) + bridgeRoute)
  firewall.ruleset = dropping
  await clock.advance(50_000)
  expect(changes).toHaveLength(2)
  await clock.advance(600_000)
  firewall.ruleset = ''
  await clock.advance(30_000)
  expect(changes.map((overlay) => overlay?.blockingChain)).toEqual([undefined, 'inet t f', undefined])
})

it('a chain that drops for five seconds, as at the start of docker, is not published', async () => {
  const { clock, firewall, changes } = await start(routeTo(2) + bridgeRoute)
  await clock.advance(39_900)
  firewall.ruleset = dropping
  await clock.advance(5000)
  firewall.ruleset = ''
  await clock.advance(600_000)
  expect(changes).toHaveLength(1)
})

it.each([
  ['without a bridge', '', 0],
  ['with a bridge', bridgeRoute, 16],
])('reads of the firewall in ten minutes on a healthy machine %s', async (_, route, reads) => {
  const { clock, firewall } = await start(routeTo(2) + route)
  await clock.advance(600_000)
  expect(firewall.reads).toBe(reads)
})
