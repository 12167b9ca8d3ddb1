import * as subnet from '@cluster/subnet'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it } from 'vitest'

const kv = createModelKv({ clock: createManualClock() })
const options = { network: '10.5.0.0/16', publicIp: '192.0.2.1' }
const config = { network: {}, subnetLength: 24 }
const allocation = { step: { kind: 'list' }, policy: {} }

const cases: [keyof typeof subnet, string, ...unknown[]][] = [
  ['acquireSubnet', 'kv', Promise.resolve(kv), options],
  ['acquireSubnet', 'options', kv, '10.5.0.0/16'],
  ['acquireSubnet', 'options.publicIp', kv, { network: '10.5.0.0/16' }],
  ['acquireSubnet', 'options.publicIp', kv, { ...options, publicIp: '127.0.0.1' }],
  ['acquireSubnet', 'options.ttl', kv, { ...options, ttl: 5 }],
  ['acquireSubnet', 'options.ttlSeconds', kv, { ...options, ttlSeconds: 0.5 }],
  ['acquireSubnet', 'options.prefix', kv, { ...options, prefix: '/a/..' }],
  ['acquireSubnet', 'options.backendType', kv, { ...options, backendType: 'my backend' }],
  ['acquireSubnet', 'options.backendData', kv, { ...options, backendData: 'x'.repeat(3000) }],
  ['listSubnets', 'options', kv, '/prefix'],
  ['allocateSubnets', 'network', options],
  ['allocateSubnets', 'length', '10.5.0.0/16', '24', []],
  ['allocateSubnets', 'names', '10.5.0.0/16', 24, 'host'],
  ['allocateSubnets', 'taken', '10.5.0.0/16', 24, [], new Map()],
  ['beginAllocation', 'applicant.config', options],
  ['beginAllocation', 'applicant.publicIp', { config, publicIp: '192.0.2.1' }],
  ['continueAllocation', 'answer', allocation, 'done'],
  ['continueAllocation', 'answer.listing', allocation, { kind: 'listed', leases: [] }],
  ['continueAllocation', 'random', allocation, { kind: 'done' }],
  ['isAllocationFinished', 'allocation', allocation.step],
  ['encodeLeaseAttributes', 'attributes.publicIp', options],
  ['parseIp4', 'text'],
  ['parseNetworkConfig', 'text', { Network: '10.5.0.0/16' }],
  ['parseNetworkConfig', 'profile', '{}', 'v1'],
  ['readLease', 'entry', '10.5.1.0-24'],
  ['renderSubnetEnv', 'env.network', { ...options, mtu: 1450 }],
]

const functions = { ...subnet }

it.each(cases)('%s names a wrong %s', async (name, argument, ...values) => {
  const error: unknown = await (async () => Reflect.apply(functions[name], undefined, values))().catch(
    (thrown) => thrown,
  )
  const found = subnet.isSubnetError(error) && [error.code, error.message.split(' ')[0]]
  expect(found).toEqual(['subnet/invalid-argument', argument])
})

it('has a case for every public function', () => {
  expect(new Set([...cases.map(([name]) => name), 'isSubnetError', 'SubnetError'])).toEqual(
    new Set(Object.keys(subnet)),
  )
})
