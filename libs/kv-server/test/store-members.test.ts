/** `openStore` with members: start, restart, and changes of the list. */
import { rm } from 'node:fs/promises'
import { expect, it } from 'vitest'
import { patiently, prepareStores } from './three-stores.ts'

it('members that are opened one after the other take a write at once, and each reads the writes of the others', async () => {
  await using stores = await prepareStores()
  const all = [await stores.open('a'), await stores.open('b'), await stores.open('c')] as const
  const changes = all[2].watch('/dir')[Symbol.asyncIterator]()
  for (let round = 0; round < 30; round++) {
    await all[round % 3]?.put('/dir/key', `${round}`)
    const entries = await Promise.all(all.map((store) => store.get('/dir/key')))
    expect(entries.map((entry) => entry?.value)).toEqual(all.map(() => `${round}`))
  }
  expect((await changes.next()).value[0]).toMatchObject({ value: '0' })
  expect(all[1].status).toMatchObject({ memberId: 'b', leaderId: expect.stringMatching(/^[abc]$/), voters: [...'abc'] })
})

it('a member that restarts without a majority fails its calls, reads locally, and works when a second one is back', async () => {
  await using stores = await prepareStores()
  const first = Object.values(await stores.openAll())
  // The leader's close ends before its hand-over does, because the others close too.
  const [id = '', secondId = ''] = first.map(({ status }) => status.memberId)
  await first[0]?.put('/key', 'kept')
  await Promise.all(first.map((store) => store.put('/other', 'x')))
  await Promise.all(first.map((store) => store.close()))

  const hasty = await stores.open(id, { proposalTimeoutMs: 50 })
  const calls = [hasty.get('/key'), hasty.put('/key', 'x'), hasty.delete('/key'), hasty.deletePrefix('/key')]
  for (const settled of await Promise.allSettled([...calls, hasty.v3(), hasty.listMembers()]))
    expect(settled).toMatchObject({ reason: { code: 'kv/unavailable' } })
  expect(await hasty.local.get('/key')).toMatchObject({ value: 'kept' })
  await expect(hasty.ready({ signal: AbortSignal.timeout(1) })).rejects.toMatchObject({ code: 'kv/aborted' })
  const waiting = expect(hasty.ready()).rejects.toMatchObject({ code: 'kv/closed' })
  await hasty.close()
  await waiting

  const a = await stores.open(id, { serve: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const read = a.get('/key')
  await stores.open(secondId)
  expect(await read).toMatchObject({ value: 'kept' })
  expect(await (await fetch(`${a.url}/v2/keys/key`)).text()).toContain('kept')
})

it('a store that began alone grows by addMember, and shrinks by removeMember', async () => {
  await using stores = await prepareStores()
  const { a: urlA, b: urlB } = stores.urls
  const alone = await stores.openAlone('a')
  await alone.put('/key', 'old')
  await expect(alone.addMember({ id: 'b', url: urlB })).rejects.toMatchObject({ code: 'kv-server/wrong-identity' })
  await alone.close()
  // b and c would found a second cluster.
  await expect(stores.open('a')).rejects.toMatchObject({
    code: 'kv-server/wrong-identity',
    message: expect.stringContaining('has b, c'),
  })

  const a = await stores.open('a', { members: { a: urlA } })
  await a.addMember({ id: 'b', url: urlB })
  expect(await a.listMembers()).toEqual([
    { id: 'a', url: urlA },
    { id: 'b', url: urlB },
  ])
  await expect(a.addMember({ id: 'b', url: stores.urls.c })).rejects.toMatchObject({ code: 'replica/invalid-member' })
  const members = { a: urlA, b: urlB }
  // A name in its record would say that b has run before, and its empty log would be refused as lost.
  expect(await (await fetch(`${urlA}/members`)).json()).toContainEqual(expect.objectContaining({ name: '' }))
  const joined = await stores.open('b', { members, joins: a.status.clusterId })
  expect(await joined.get('/key')).toMatchObject({ value: 'old' })
  await expect.poll(() => joined.status.voters, patiently).toEqual(['a', 'b'])
  await joined.close()

  const fatal: unknown[] = []
  const b = await stores.open('b', { members, onFatal: (error) => void fatal.push(error) })
  await b.put('/key', 'new')
  await expect(a.removeMember('x')).rejects.toMatchObject({ code: 'kv/invalid-argument' })
  await a.removeMember('b')
  await expect.poll(() => fatal, patiently).toMatchObject([{ code: 'kv-server/removed' }])
  await expect(b.get('/key')).rejects.toMatchObject({ code: 'kv/closed', cause: fatal[0] })
  await a.close()
  expect(await (await stores.open('a', { members })).get('/key')).toMatchObject({ value: 'new' })
})

it('refuses the directory of another member, a member without its list, and a list with a majority of strangers', async () => {
  await using stores = await prepareStores()
  const all = Object.values(await stores.openAll())
  await Promise.all(all.map((store) => store.put('/key', 'x')))
  await Promise.all(all.map((store) => store.close()))
  const { a, b, c, d } = stores.urls
  for (const id of ['b', 'd']) {
    const opening = stores.open(id, { dir: stores.dirOf('a'), members: { a, b, c, d } })
    await expect(opening).rejects.toMatchObject({ code: 'kv-server/other-member' })
  }
  const wrongIdentity = { code: 'kv-server/wrong-identity' }
  await expect(stores.openAlone('a')).rejects.toMatchObject(wrongIdentity)
  await expect(stores.open('a', { members: { a, x: b, y: c } })).rejects.toMatchObject(wrongIdentity)

  // A member that was added while this one was down is a minority of the list.
  await (await stores.open('a', { members: { a, b, c, d } })).close()
  const survivor = await stores.open('a', { isForcedNewCluster: true })
  expect(await survivor.get('/key')).toMatchObject({ value: 'x' })
  expect(await survivor.listMembers()).toEqual([{ id: 'a', url: a }])
})

it('a member that comes back with an empty directory fails, and says why', async () => {
  await using stores = await prepareStores()
  const { follower } = await stores.openAll()
  const id = follower.status.memberId
  await follower.put('/key', 'x')
  await follower.close()
  await rm(stores.dirOf(id), { recursive: true })
  const fatal: unknown[] = []
  const empty = await stores.open(id, { onFatal: (error) => void fatal.push(error) })
  const cause = { code: 'kv-server/lost-log', hint: expect.stringContaining('removeMember') }
  await expect(empty.get('/key')).rejects.toMatchObject({ code: 'kv/closed', cause })
  expect(fatal).toMatchObject([cause])
})

it('members that all get new URLs find each other, and list those', async () => {
  await using stores = await prepareStores()
  const all = Object.values(await stores.openAll())
  await all[0]?.put('/key', 'kept')
  await Promise.all(all.map((store) => store.close()))
  const ids = ['a', 'b', 'c']
  const moved = ids.map((id) => ({ id, url: `http://127.0.0.1:${stores.links.listenOf(id).port}` }))
  const members = Object.fromEntries(moved.map(({ id, url }) => [id, url]))
  await stores.links[Symbol.asyncDispose]()
  const again = await Promise.all(ids.map((id) => stores.open(id, { members })))
  for (const store of again) expect(await store.get('/key')).toMatchObject({ value: 'kept' })
  expect(await again[0]?.listMembers()).toEqual(moved)
})

it('a port that is in use fails openStore, and leaves the directory free', async () => {
  await using stores = await prepareStores()
  await stores.open('a')
  const opening = stores.open('b', { listen: stores.links.listenOf('a') })
  await expect(opening).rejects.toMatchObject({ code: expect.stringMatching(/^http\//) })
  await expect(stores.open('b', { signal: AbortSignal.abort(new Error('enough')) })).rejects.toThrow('enough')
  expect((await (await stores.open('b')).put('/key', 'x')).ok).toBe(true)
})
