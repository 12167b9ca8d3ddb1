import { expect, it } from 'vitest'
import { describeStore } from './store.ts'

const member = (name: string, behind?: number) => ({
  id: name,
  name,
  peerUrls: [`https://${name}:2380`],
  votes: true,
  leads: false,
  behind,
})

it('names the member that does not answer, and the command that removes it', () => {
  const members = [{ ...member('a', 0), leads: true }, member('b', 3), member('c')]
  expect(describeStore({ mayFail: 0, members }, undefined)).toMatchObject({
    headline: 'The store tolerates no member failure',
    detail: '2 of 3 voting members can commit, and a change needs 2.',
    advice: [
      { command: 'fleetctl doctor' },
      { text: 'If https://c:2380 does not come back:', command: 'fleetctl store remove https://c:2380' },
    ],
    members: [
      { status: { tone: 'ok', word: 'Leads' } },
      { status: { tone: 'ok', word: 'Follows, 3 changes behind' } },
      { status: { tone: 'failed', word: 'Does not answer' } },
    ],
  })
})

it('describes a store without a quorum, although nothing else can be read', () => {
  const { headline, advice } = describeStore(
    { mayFail: -1, members: [member('a', 0), member('b'), member('c')] },
    undefined,
  )
  expect(headline).toBe('From here, the store takes no changes until 1 more member can be reached')
  expect(advice.flatMap(({ command }) => command ?? [])).toEqual(['fleetctl doctor', 'fleetctl cluster recover'])
})
