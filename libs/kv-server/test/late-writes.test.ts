/** A write whose caller has gone is not applied when the cluster works again. */
import { expect, it } from 'vitest'
import { createEmbeddedKv } from '../src/embedded.ts'
import { createCluster, ids } from './local-cluster.ts'
import { propose, set } from './local-replica.ts'

async function openCluster(role: string) {
  const cluster = createCluster()
  const members = await cluster.settle(Promise.all(ids.map((id) => cluster.start(id))))
  const member = await cluster.until(() => members.find(({ status }) => status.isLeader === (role === 'leader')))
  const close = () => cluster.settle(Promise.all(members.map((one) => one.close(20))))
  return { ...cluster, member, close }
}

it.each(['follower', 'leader'])('a %s without a majority drops the writes of clients that hang up', async (role) => {
  const { member, network, pass, settle, until, close } = await openCluster(role)
  network.passes = () => false
  await until(() => member.status.leaderId === undefined)
  const clients = Array.from({ length: 200 }, () => ({ isGone: false }))
  const writes = clients.map((client, at) => propose(member, set(`${at}`, 'x'), client))
  for (const [at, client] of clients.entries()) client.isGone = at % 2 === 0
  await pass(200)
  network.passes = () => true
  const kinds = (await settle(Promise.all(writes))).map((one) => (one.kind === 'failed' ? one.failure : one.kind))
  expect(kinds).toEqual(clients.map(({ isGone }) => (isGone ? 'aborted' : 'applied')))
  expect(member.store.childrenOf('/1')?.length).toBe(100)
  await close()
})

it('an aborted put of the embedded store is not sent again after its first copy was lost', async () => {
  const { member, network, pass, settle, close } = await openCluster('follower')
  const closed = new AbortController().signal
  const { kv } = createEmbeddedKv({ replica: member, closed, failure: () => undefined, entryBytesMax: 8192 })
  network.passes = ({ type }) => type !== 'proposals'
  const caller = new AbortController()
  const put = kv.put('/aborted', 'x', { signal: caller.signal })
  await pass(50)
  caller.abort()
  network.passes = () => true
  await expect(put).rejects.toMatchObject({ code: 'kv/aborted' })
  await settle(kv.put('/after', 'x'))
  expect(member.store.childrenOf('/1')).toEqual(['after'])
  await close()
})

it('a leader that was paused drops the requests whose clients have hung up during the pause', async () => {
  const { member, pass, settle, standStill, close } = await openCluster('leader')
  await pass(1000)
  standStill(60_000)
  const client = { isGone: false }
  const writes = [propose(member, set('gone', 'x'), client), propose(member, set('waiting', 'x'), { isGone: false })]
  await new Promise(setImmediate)
  client.isGone = true
  expect(await settle(Promise.all(writes))).toMatchObject([{ failure: 'aborted' }, { kind: 'applied' }])
  expect(member.store.childrenOf('/1')).toEqual(['waiting'])
  await close()
})

it('a leader that was paused drops such a request in whichever turn of its backlog it reads it', async () => {
  const { member, pass, settle, standStill, close } = await openCluster('leader')
  await pass(1000)
  standStill(60_000)
  const writes: Promise<unknown>[] = []
  let isReading = true
  void pass(200).then(() => (isReading = false))
  while (isReading) {
    const client = { isGone: false }
    writes.push(propose(member, set(`gone-${writes.length}`, 'x'), client))
    await new Promise(setImmediate)
    client.isGone = true
  }
  await settle(Promise.all(writes))
  expect(member.store.childrenOf('/1') ?? []).toEqual([])
  await close()
})

it('a client that has only half-closed gets its answer from a slow cluster', async () => {
  const { member, network, pass, settle, close } = await openCluster('leader')
  network.passes = ({ type }) => type !== 'append-entries'
  const write = propose(member, set('key', 'x'), { isGone: true })
  await pass(400)
  network.passes = () => true
  expect((await settle(write)).kind).toBe('applied')
  await close()
})
