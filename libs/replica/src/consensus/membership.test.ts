import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { toConfigurationChange } from '../member-changes.ts'
import { Membership } from './membership.ts'

it.each([
  ['add', 'a current member', 'b', 'http://new', false],
  ['add', 'a removed member', 'gone', 'http://new', false],
  ['add', 'a new member', 'd', 'http://new', true],
  ['add', 'a new member at the URL of another', 'd', 'http://b', false],
  ['remove', 'a current member', 'b', '', true],
  ['remove', 'a removed member', 'gone', '', false],
] as const)('a request to %s %s (%s %s) is admitted: %s', (kind, _, id, url, isAdmitted) => {
  const membership = new Membership(createTestCluster().leader.raft)
  membership.noteView({ members: [{ id: 'b', peerUrls: ['http://b'] }], removed: ['gone'] })
  const change = toConfigurationChange({ ticket: '1', change: { kind, id, peerUrls: [url] } })
  expect(membership.admits(change)).toBe(isAdmitted)
})
