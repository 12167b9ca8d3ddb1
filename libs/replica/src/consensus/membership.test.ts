import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { toConfigurationChange } from '../member-changes.ts'
import { Membership } from './membership.ts'

it.each([
  ['add', 'a current member', 'b', true],
  ['add', 'a removed member', 'gone', true],
  ['add', 'a new member', 'd', false],
  ['remove', 'a current member', 'b', false],
  ['remove', 'a removed member', 'gone', true],
] as const)('a request to %s %s (%s) is redundant: %s', (kind, _, id, isRedundant) => {
  const membership = new Membership(createTestCluster().leader.raft)
  membership.noteRemoved(['gone'])
  const change = toConfigurationChange({ ticket: '1', change: { kind, id, peerUrls: [] } })
  expect(membership.isRedundant(change)).toBe(isRedundant)
})
