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

/** A member's quota. `children` holds the directories of the store, which all members have in common. */
function openQuota(children = new Map<string, Set<string>>()) {
  const all = [...rights, { key: 'FLEET/machines/ID/object', put: () => true }]
  const quota = createAgentStorageQuota(all, { ...facts, readLeaseOwner: () => undefined })
  const list = (key: string) => (children.has(key) ? [...(children.get(key) ?? [])] : undefined)
  const put = (machine: string, key: string, value = '', nowMs = 0): boolean => {
    if (quota.admit(machine, key, value, nowMs, list).kind === 'deny') return false
    quota.observe(key, value)
    const parts = key.split('/')
    for (const [at, name] of parts.entries()) {
      const parent = parts.slice(0, at).join('/')
      children.set(parent, (children.get(parent) ?? new Set()).add(name))
    }
    return true
  }
  const register = (machine: string) => put(machine, `${facts.fleet}/machines/${machine}/object`, 'x'.repeat(16_384))
  return { put, register, observe: quota.observe, children }
}

/** How often `attempt` succeeds before it first fails, up to 20,000. */
function countAdmitted(attempt: (at: number) => boolean): number {
  let count = 0
  while (count < 20_000 && attempt(count)) count++
  return count
}

it.each([
  ['/services/website/apache@1', 'allow'],
  ['/domains/example.com/node1:80', 'allow'],
  ['/services/web/[2001:db8::1]:80', 'allow'],
  ['/services/*.example.com/a\\x2db', 'allow'],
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

it.each(['x'.repeat(255), '<', '>', '&', '"', '\n', '\u00ff'])(
  'an agent may remove but not put a name that is long or needs escapes: %j',
  (name) =>
    expect([decide('put', `/services/${name}`).kind, decide('delete', `/services/${name}`).kind]).toEqual([
      'deny',
      'allow',
    ]),
)

// As sent, such a key has a little more than 30,000 bytes.
const large = '<'.repeat(5000)

it.each(['', large])('shared keys count toward their last writer, with their whole size: %#', (first) => {
  const { put } = openQuota()
  const takeOver = (at: number) => put('one', `/services/${at}`, first) && put('two', `/services/${at}`, large)
  expect(countAdmitted(takeOver)).toBe(34)
  expect(put('one', '/services/other')).toBe(true)
})

it('shared keys have a limit of their own, and take no room that an agent needs to register', () => {
  const { put, register, observe } = openQuota()
  put('honest', '/services/mine')
  const count = countAdmitted((at) => put(`thief${at}`, `/services/${at}`, large))
  expect((count * 30_300) / 2 ** 20).toBeCloseTo(16, 0)
  expect(put('honest', '/services/0', large)).toBe(true)
  // Through another member, whose writer this one does not learn.
  for (let at = 0; at < 1100; at++) observe(`/services/${at}`, '<'.repeat(16_384))
  expect([register('honest'), register('new')]).toEqual([true, true])
})

it('an agent cannot fill the store with directories, which outlast their keys', () => {
  const { put, children } = openQuota()
  expect(countAdmitted((at) => put('me', `/services/${at}/a/key`, '', at * 1000))).toBe(500)
  expect([put('me', '/services/1/a/other', '', 1e9), put('me', '/services/new/key', '', 1e9)]).toEqual([true, false])
  children.get('/services')?.delete('0')
  expect(put('me', '/services/new/key', '', 2e9)).toBe(true)
})

it('the limit on all shared directories holds across agents, members and restarts', () => {
  const children = new Map<string, Set<string>>()
  const counts = [0, 1, 2].map((member) => {
    const { put } = openQuota(children)
    return countAdmitted((at) => at < 600 && put(`m${at}`, `/services/${member}-${at}${'/d'.repeat(9)}/key`))
  })
  expect(counts).toEqual([600, 399, 0])
  expect(openQuota(children).put('honest', '/services/0-0/other')).toBe(true)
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

it('a directory that is removed stops counting within 10 s', () => {
  const { put, children } = openQuota()
  expect(countAdmitted((at) => put('me', `/services/${at}/key`))).toBe(1000)
  children.get('/services')?.delete('0')
  expect(put('me', '/services/new/key', '', 10_000)).toBe(true)
})
