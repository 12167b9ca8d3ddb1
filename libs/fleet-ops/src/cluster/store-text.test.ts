import { expect, it } from 'vitest'
import { describeFaultTolerance, describeStoreMember } from './store-text.ts'

it('a member whose peer port refuses connections is not taken for one without a store, as a firewall does the same', () => {
  const peerUrls = ['https://10.0.0.1:2380']
  const member = { id: '1f', name: 'a', peerUrls, leads: false, votes: true, silence: 'no-store' } as const
  expect(describeStoreMember(member)).toBe('peer port refused')
  expect(describeFaultTolerance({ mayFail: 0, members: [member] })).toContainEqual({
    text: expect.stringMatching(/its store is empty.*or a firewall rejects that port/),
    command: 'fleetctl doctor',
  })
})
