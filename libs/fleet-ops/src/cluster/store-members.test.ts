import { expect, it } from 'vitest'
import { machinesById } from './machine-label.ts'
import { findStoreMembers } from './store-members.ts'

const [memberId, agentId] = ['a'.repeat(32), 'b'.repeat(32)]
const member = { id: '1f', name: memberId, peerUrls: ['https://10.0.0.1:2380'], leads: true, votes: true }

it.each([memberId, '1f', '10.0.0.1', '10.0.0.1:2380'])(
  'an agent with the host name %s does not stand for a member of the store',
  (hostName) => {
    const machines = machinesById([
      { id: memberId, primaryIp: '10.0.0.1', metadata: {}, hostName: 'm1' },
      { id: agentId, primaryIp: '10.0.0.2', metadata: {}, hostName },
    ])
    const find = (wanted: string) => findStoreMembers(wanted, { mayFail: 0, members: [member] }, machines)
    expect([find(agentId), find('10.0.0.2'), find('m1')]).toEqual([[], [], [member]])
  },
)
