import { firstSnapshot, type InstallSnapshot } from '@cluster/raft'
import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { SnapshotReceiver, SnapshotSender } from './snapshot-transfer.ts'

function openReceiver() {
  const { follower, term } = createTestCluster()
  const snapshot = { ...firstSnapshot(['a', 'b', 'c']), index: 50, term }
  const offer: InstallSnapshot = { type: 'install-snapshot', from: 'a', to: 'b', term, snapshot }
  return { ...follower, offer, receiver: new SnapshotReceiver(follower.context) }
}

it('a follower repeats the request for a part that does not arrive', () => {
  const { receiver, offer, sent, tick } = openReceiver()
  receiver.onOffer(offer)
  receiver.request(1)
  tick(receiver, 20)
  expect(sent).toMatchObject([{ number: 0 }, { number: 1 }, { number: 1 }])
})

it('a follower ignores an offer from an earlier term, and a duplicate during a transfer', () => {
  const { receiver, offer } = openReceiver()
  const offers = [{ ...offer, term: offer.term - 1 }, offer, offer]
  expect(offers.map((one) => receiver.onOffer(one))).toEqual([false, true, false])
})

it('Raft installs a snapshot only after it is stored', () => {
  const { receiver, offer, raft } = openReceiver()
  receiver.onOffer(offer)
  expect(raft.status.lastIndex).toBeLessThan(50)
  receiver.onStored(offer.snapshot)
  expect([raft.status.lastIndex, receiver.fetchingIndex]).toEqual([50, undefined])
})

it('a leader ends the transfer to a follower that has stopped requesting parts', () => {
  const { leader } = createTestCluster()
  const sender = new SnapshotSender(leader.context, { keepFor: () => undefined })
  sender.onRequest('b', 0)
  leader.tick(sender, 39)
  expect(sender.recipients).toEqual(['b'])
  leader.tick(sender, 1)
  expect(sender.recipients).toEqual([])
})

it('a follower takes parts only from the leader whose snapshot it fetches', () => {
  const { receiver, offer, notified } = openReceiver()
  receiver.onOffer(offer)
  const part = { member: 'b', number: 0, index: 50, term: offer.term, isLast: false, data: Uint8Array.of(1) }
  for (const from of ['c', 'a']) receiver.onPart({ ...part, type: 'snapshot-part', from, to: 'b' })
  expect(notified).toMatchObject([{ member: 'a' }])
})
