import { expect, it } from 'vitest'
import { agentNonRegistryPermissions, authorizeAgentRequest, type StoreRequest } from './store.ts'

const decide = (request: StoreRequest) =>
  authorizeAgentRequest(agentNonRegistryPermissions, request, {
    machine: 'me',
    fleet: '/f',
    overlay: '/net',
    valueAt: () => undefined,
    leases: { isOwn: (value) => value === 'me', hasOwnAddress: (value) => value === 'me', isSubnet: () => true },
  }).kind

const lease = {
  kind: 'put',
  key: '/net/subnets/10.1.2.0-24',
  value: 'me',
  replaces: undefined,
  ttlSeconds: 86_400,
  isConditional: true,
  isPermanent: false,
  comparedBytes: 0,
} as const

it.each([
  ['take a free subnet for a day', {}],
  ['renew its lease', { replaces: 'me' }],
  ['keep a reservation', { replaces: 'me', ttlSeconds: undefined, isPermanent: true }],
])('an agent may %s', (_, change) => expect(decide({ ...lease, ...change })).toBe('allow'))

it.each([
  ['overwrite the lease of another machine', { replaces: 'you' }],
  ['take a subnet for more than a day', { ttlSeconds: 86_401 }],
  ['take a subnet with a TTL of zero', { ttlSeconds: 0 }],
  ['turn its lease into a reservation', { replaces: 'me', ttlSeconds: undefined }],
  ['make a reservation that replaces no lease of its own', { ttlSeconds: undefined, isPermanent: true }],
])('an agent may not %s', (_, change) => expect(decide({ ...lease, ...change })).toBe('deny'))

it('an agent may read keys of at most 1024 bytes', () => {
  expect(decide({ kind: 'read', key: '/net/'.padEnd(1024, 'a') })).toBe('allow')
  expect(decide({ kind: 'read', key: '/net/'.padEnd(1025, 'a') })).toBe('deny')
})
