/** Rules of docs/rules/raft.md §4, by their numbers. */
import { seededRandom } from '@cluster/prelude'
import type { ReadState } from '@cluster/raft'
import { expect, it } from 'vitest'
import { Cluster } from './cluster.ts'
import { command } from './machine.ts'

/** Collects the members' read results, in order. */
function listen(cluster: Cluster): readonly ReadState[] {
  const reads: ReadState[] = []
  for (const machine of cluster.machines.values()) machine.onRead = (read) => reads.push(read)
  return reads
}

it('§4.1 a read waits for the first commit of the leader’s own term', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  cluster.isLost = ({ type }) => type === 'append-accepted'
  const { raft } = cluster.elect('a')
  const read = raft.readIndex()
  cluster.tick('a', 2)
  cluster.settle()
  expect(reads).toEqual([])
  cluster.heal()
  cluster.tick('a')
  cluster.settle()
  expect(reads).toEqual([{ kind: 'confirmed', read, index: 2 }])
})

it('§4.2 reads that come together share a round of heartbeats', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  const { raft } = cluster.elect('a')
  const asked = [raft.readIndex(), raft.readIndex(), raft.readIndex()]
  cluster.work('a')
  expect(cluster.inFlight.filter(({ type }) => type === 'heartbeat')).toHaveLength(2)
  cluster.settle()
  expect(reads).toEqual(asked.map((read) => ({ kind: 'confirmed', read, index: 2 })))
})

it('§4.3 an answer to an earlier round proves nothing', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  const { raft } = cluster.elect('a')
  cluster.tick('a')
  cluster.work()
  for (const message of cluster.inFlight.splice(0)) cluster.deliver(message)
  cluster.work('b', 'c')
  const answers = cluster.inFlight.splice(0)
  raft.readIndex()
  cluster.work('a')
  cluster.inFlight = []
  for (const message of answers) cluster.deliver(message)
  cluster.work('a')
  expect(answers).toHaveLength(2)
  expect(reads).toEqual([])
})

it('§4.4 reads fail when the leader steps down', () => {
  const cluster = new Cluster('abc', { checkQuorum: false })
  const reads = listen(cluster)
  const { raft } = cluster.elect('a')
  cluster.isolate('a')
  const read = raft.readIndex()
  cluster.settle()
  cluster.elect('b')
  cluster.heal()
  cluster.tick('b')
  cluster.settle()
  expect(reads).toEqual([{ kind: 'failed', read }])
})

it('§4.4 trap 21: an old answer fits no read of a later process', () => {
  const cluster = new Cluster('abc', { random: seededRandom(1) })
  cluster.elect('a')
  const b = cluster.machine('b')
  const old = b.raft.readIndex()
  b.crash()
  b.start()
  const reads = listen(cluster)
  cluster.tick('a')
  cluster.settle()
  b.raft.readIndex()
  b.raft.step({ type: 'read-answer', from: 'a', to: 'b', term: 2, read: old, index: 2 })
  cluster.work('b')
  expect(reads).toEqual([])
})

it('§4.7 a follower asks the leader; when the answer is lost the read fails within an election timeout', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  cluster.elect('a').raft.propose(command(1))
  cluster.settle()
  const b = cluster.machine('b').raft
  const first = b.readIndex()
  cluster.settle()
  expect(reads).toEqual([{ kind: 'confirmed', read: first, index: 3 }])
  cluster.isLost = ({ type }) => type === 'read-answer'
  const second = b.readIndex()
  for (let tick = 0; tick <= 10; tick += 1) {
    for (const id of 'ab') cluster.tick(id)
    cluster.settle()
  }
  expect(reads.slice(1)).toEqual([{ kind: 'failed', read: second }])
})

it('§4.7 without a leader a read fails at once', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  const read = cluster.machine('a').raft.readIndex()
  cluster.settle()
  expect(reads).toEqual([{ kind: 'failed', read }])
})

it('§4.5 §4.9 trap 21: a leader that slept through an election answers no read with old data', () => {
  const cluster = new Cluster('abc')
  const reads = listen(cluster)
  const sleeper = cluster.elect('a').raft
  cluster.isolate('a')
  const early = sleeper.readIndex()
  for (let tick = 0; tick < 10; tick += 1) for (const id of 'bc') cluster.tick(id)
  cluster.elect('b').raft.propose(command(7))
  cluster.settle()
  const late = sleeper.readIndex()
  cluster.heal()
  sleeper.tick()
  cluster.settle()
  expect(reads).toEqual([early, late].map((read) => ({ kind: 'failed', read })))
})

it('§4.3 a leader that is elected again confirms no read with the answers of its earlier term', () => {
  const cluster = new Cluster('abc', { checkQuorum: false })
  const reads = listen(cluster)
  cluster.elect('a')
  cluster.tick('a', 5)
  cluster.settle()
  cluster.elect('b')
  const { raft } = cluster.elect('a')
  cluster.isolate('a')
  raft.readIndex()
  cluster.settle()
  expect([raft.role.kind, reads]).toEqual(['leader', []])
})

it('§4.7 a forwarded read fails as soon as the follower learns of a new term', () => {
  const cluster = new Cluster('abc', { checkQuorum: false })
  const reads = listen(cluster)
  cluster.elect('a')
  cluster.isolate('a')
  const read = cluster.machine('b').raft.readIndex()
  cluster.elect('c')
  expect(reads).toEqual([{ kind: 'failed', read }])
})
