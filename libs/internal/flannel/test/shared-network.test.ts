/** flanneld and programs that call `acquireSubnet` share one network. */
import { acquireSubnet, listSubnets } from '@cluster/subnet'
import { expect, it } from 'vitest'
import { networkPerTest, prefix, subnetOf } from './test-overlay.ts'

const network = networkPerTest({ Network: '10.5.0.0/22', SubnetLen: 24, Backend: { Type: 'host-gw' } })

it("a program gets a subnet beside flanneld's, and flanneld routes to it until it is released", async () => {
  const { kv, clock } = network
  const machine = network.start('10.78.0.11')
  await clock.advance(1000)
  const lease = await acquireSubnet(kv, { prefix, publicIp: '10.78.0.12', backendType: 'host-gw', clock })
  await clock.advance(1000)
  expect(lease.subnet).not.toBe(subnetOf(machine))
  expect(machine.flannel.status().peers).toMatchObject([{ subnet: lease.subnet }])
  await lease.release()
  await clock.advance(1000)
  expect(machine.flannel.status().peers).toEqual([])
  expect(await listSubnets(kv, { prefix })).toMatchObject([{ subnet: subnetOf(machine), publicIp: '10.78.0.11' }])
})

it('flanneld joins a network that a program has created in an empty store', async () => {
  const { kv, clock } = network
  await kv.deletePrefix(prefix)
  const options = { prefix, network: '10.6.0.0/22', clock }
  const leases = []
  for (const host of [21, 22, 23]) leases.push(await acquireSubnet(kv, { ...options, publicIp: `10.78.0.${host}` }))
  const machine = network.start('10.78.0.11')
  await clock.advance(1000)
  expect(machine.flannel.status().ready).toBe(true)
  expect(new Set([subnetOf(machine), ...leases.map(({ subnet }) => subnet)]).size).toBe(4)
  await Promise.all(leases.map((lease) => lease.close()))
})
