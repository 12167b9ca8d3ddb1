import { emptyNetworkState } from '@cluster/net-state'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import type { ExternalInterface } from './external.ts'
import { createInterfaceTracker } from './interface-tracker.ts'

const first: ExternalInterface = { device: 'eth0', mtu: 1500, interfaceAddress: '10.78.0.1', publicIp: '10.78.0.1' }
const stateOf = ({ device, mtu, interfaceAddress }: ExternalInterface) => ({
  ...emptyNetworkState,
  links: [{ name: device, kind: '', mtu, up: true }],
  addresses: [{ device, address: `${interfaceAddress}/24` }],
})

it('searches again when the observed interface differs, and keeps the old one if the new one is unusable', async () => {
  const clock = createManualClock()
  const told: string[] = []
  let found = first
  const link = createInterfaceTracker({
    first,
    findExternal: async () => {
      told.push('search')
      return found
    },
    check: async ({ mtu }) => {
      if (mtu < 100) throw new Error('too small')
    },
    onChange: async (now, before) => void told.push(`${before.mtu} to ${now.mtu}`),
    intervalMs: 10_000,
    clock,
    events: { externalChanged: () => told.push('changed'), externalMissing: (error) => told.push(String(error)) },
  })
  const stop = new AbortController()
  const running = link.run(stop.signal)
  link.look(stateOf(first))
  await clock.advance(20_000)
  expect(told).toEqual([])
  found = { ...first, mtu: 9000 }
  link.look(stateOf(found))
  await clock.advance(0)
  expect([link.external().mtu, told.splice(0)]).toEqual([9000, ['search', 'changed', '1500 to 9000']])
  found = { ...first, mtu: 50 }
  for (let look = 0; look < 2; look++) {
    link.look(stateOf(found))
    await clock.advance(0)
  }
  expect([link.external().mtu, told]).toEqual([9000, ['search', 'Error: too small', 'search']])
  stop.abort()
  await clock.advance(0)
  await running
})
