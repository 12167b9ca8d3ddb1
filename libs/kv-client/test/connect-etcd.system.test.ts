import { toRevision } from '@cluster/kv/internal'
import { seededRandom, systemClock } from '@cluster/prelude'
import { startEtcd } from '@cluster/testing/support/etcd'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { expect, it } from 'vitest'
import { connectEtcd } from '../src/index.ts'
import { connectEtcd2, connectEtcd3 } from '../src/internal.ts'
import { memoryOf } from './api-memory.ts'

const ports = { requestTimeoutMs: 20_000, clock: systemClock, random: seededRandom(1) }

it('an etcd with both APIs is used by the v2 API, as before', async () => {
  const etcd = await startEtcd()
  const options = { endpoints: [etcd.url], ...ports }
  await using kv = connectEtcd(options)
  await using v2 = connectEtcd2(options)
  await kv.put('/a', 'x')
  expect((await v2.get('/a'))?.value).toBe('x')
  await etcd.close()
})

it('an etcd without the v2 API is used by the v3 API', async () => {
  await using etcd = await startEtcd3()
  const options = { endpoints: etcd.urls, ...ports }
  await using kv = connectEtcd(options)
  await using v3 = connectEtcd3(options)
  await Promise.all([kv.put('/a', 'x'), kv.range('/b')])
  expect((await v3.get('/a'))?.value).toBe('x')
  expect(kv.addresses()).toEqual(['127.0.0.1'])
  for await (const [event] of kv.watch('/', toRevision(1), new AbortController().signal)) {
    expect(event).toMatchObject({ key: '/a', value: 'x' })
    break
  }
})

it('an etcd that has lost the v2 API is not taken for an empty store', async () => {
  await using etcd = await startEtcd3()
  const options = { endpoints: etcd.urls, ...ports }
  await using upgraded = connectEtcd({ ...options, memory: memoryOf(`v2 ${etcd.urls[0]}`) })
  const failure = await upgraded.range('/').catch((error: unknown) => error)
  expect(failure).toMatchObject({ code: 'kv/invalid-answer', hint: expect.stringContaining('remove /run/api') })

  const memory = memoryOf('v2 http://elsewhere:2379')
  await using moved = connectEtcd({ ...options, memory })
  expect((await moved.range('/')).entries).toEqual([])
  expect(memory.kept()).toBe(`v3 ${etcd.urls[0]}`)
})

it('an etcd that was used by the v3 API stays so when it gets the v2 API', async () => {
  const etcd = await startEtcd()
  const options = { endpoints: [etcd.url], ...ports }
  await using kv = connectEtcd({ ...options, memory: memoryOf(`v3 ${etcd.url}`) })
  await using v3 = connectEtcd3(options)
  await kv.put('/a', 'x')
  expect((await v3.get('/a'))?.value).toBe('x')
  await etcd.close()
})

it('lists a learner of a real etcd that has only the v3 API', async () => {
  await using etcd = await startEtcd3()
  await etcd.admin('/cluster/member/add', { peerURLs: ['http://127.0.0.1:1'], isLearner: true })
  await using store = connectEtcd({ endpoints: etcd.urls, username: 'root', password: 'secret' })
  const members = (await store.memberStates()).toSorted((one, other) => other.name.localeCompare(one.name))
  expect(members).toMatchObject([
    { name: 'm0', votes: true, behind: 0, problems: undefined },
    { name: '', votes: false, behind: undefined },
  ])
})
