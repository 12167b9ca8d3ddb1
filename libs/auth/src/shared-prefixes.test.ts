import { expect, it } from 'vitest'
import { createAgentStorageQuota } from './agent-quota.ts'
import { defaultSharedPrefixes, findSharedPrefixProblem, sharedPrefixPermissions } from './shared-prefixes.ts'
import { type AgentAuthContext, authorizeAgentRequest } from './store.ts'

const rights = sharedPrefixPermissions([...defaultSharedPrefixes, '/app/public'])
const facts: AgentAuthContext = {
  machine: 'me',
  fleet: '/_coreos.com/fleet',
  overlay: '/coreos.com/network',
  valueAt: () => undefined,
  leases: { isOwn: () => false, hasOwnAddress: () => false, isSubnet: () => false },
}
const write = { replaces: undefined, ttlSeconds: undefined, comparedBytes: 0, isConditional: false, isPermanent: false }
const decide = (kind: 'read' | 'put' | 'delete', key: string, value = '') =>
  authorizeAgentRequest(rights, { ...write, kind, key, value }, facts)
const createQuota = () => createAgentStorageQuota(rights, { ...facts, readLeaseOwner: () => undefined })

it.each([
  ['/services/website/apache@1', 'allow'],
  ['/domains/example.com/node1:80', 'allow'],
  ['/app/public', 'allow'],
  ['/app', 'deny'],
  ['/app/publicity', 'deny'],
  ['/services-secret/x', 'deny'],
  ['', 'deny'],
])('an agent uses only keys below the shared prefixes: %j, %s', (key, expected) => {
  for (const kind of ['read', 'put', 'delete'] as const) expect(decide(kind, key).kind).toBe(expected)
})

it('a refusal names the setting, except for the keys of the cluster itself', () => {
  expect(decide('put', '/app/x').rule).toContain('agent_shared_prefixes')
  expect(decide('put', '/coreos.com/network/config').rule).not.toContain('agent_shared_prefixes')
})

it('an agent cannot store large values, or keys that the quota would not see', () => {
  expect(decide('put', '/services/a', 'x'.repeat(16_385)).kind).toBe('deny')
  for (const key of ['/services/_a', '/services/a/_b/c']) expect(decide('put', key).kind).toBe('deny')
})

it('shared keys count toward the quota of their last writer', () => {
  const quota = createQuota()
  const keys = Array.from({ length: 1000 }, (_, at) => `/services/a/${at}`)
  for (const key of keys) {
    quota.admit('honest', key, 'x', 0)
    quota.observe(key, 'x')
  }
  const admitted = keys.filter((key) => quota.admit('thief', key, 'x'.repeat(16_384), 0).kind === 'allow')
  expect(admitted.length).toBeLessThan(256)
  expect(quota.admit('honest', '/services/b', 'x', 0).kind).toBe('allow')
})

it('an agent cannot fill the store with directories, which outlast their keys', () => {
  const quota = createQuota()
  const decisions = Array.from({ length: 600 }, (_, at) => quota.admit('me', `/services/${at}/a/key`, '', at * 60_000))
  expect(decisions.findIndex(({ kind }) => kind === 'deny')).toBe(499)
  expect(quota.admit('me', '/services/1/a/other', '', 1e9).kind).toBe('allow')
})

it.each([
  '/',
  '',
  'services',
  '/a/',
  '/a/*',
  '/a/..',
  '/machineID',
  '/_coreos.com',
  '/_coreos.com/fleet-trust',
  '/coreos.com/network/subnets',
])('%j cannot be shared', (prefix) =>
  expect(findSharedPrefixProblem(prefix, [facts.fleet, facts.overlay])).toBeDefined(),
)
