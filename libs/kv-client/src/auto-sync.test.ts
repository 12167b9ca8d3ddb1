import type { HttpClient } from '@cluster/http'
import { createHandle, createTrigger, seededRandom, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { autoSyncEndpoints, withChangeNotice } from './auto-sync.ts'
import { createEndpointPool } from './endpoints.ts'

const [a, b, c] = ['https://a:1', 'https://b:1', 'https://c:1']

function start(given: string, before?: string) {
  const [clock, random, stop] = [createManualClock(), seededRandom(1), new AbortController()]
  onTestFinished(() => stop.abort())
  const endpoints = createEndpointPool([given], clock, random)
  const kept: string[] = []
  let listed: readonly string[] | undefined
  const proxy: { url?: string } = {}
  const list = async () => {
    if (proxy.url !== undefined) endpoints.succeeded(proxy.url)
    return listed ?? Promise.reject(new Error('away'))
  }
  const keep = async (text: string) => void kept.push(text)
  const changed = createTrigger(clock)
  void autoSyncEndpoints({ endpoints, before, keep, list, changed, clock, random, log: silentLogger }, stop.signal)
  const after = async (members: typeof listed, isNoticed = true) => {
    listed = members
    if (isNoticed) changed.notify()
    await clock.advance(30_000)
    return endpoints.inOrder()
  }
  return { endpoints, kept, after, proxy }
}

it('members come and go; an outage, an empty list and URLs without TLS change nothing', async () => {
  const { after, kept } = start(a)
  expect(await after([a, b])).toEqual([a, b])
  for (const members of [undefined, [], ['http://c:1', 'nonsense']]) expect(await after(members)).toEqual([a, b])
  expect(await after([c])).toEqual([c])
  expect(kept).toHaveLength(2)
})

it('a configured endpoint that is no member stays while it is the one that answers', async () => {
  const { after, proxy } = start(a)
  proxy.url = a
  expect(await after([b])).toEqual([a, b])
})

it('the next run knows them before its first request, unless it is given another store', async () => {
  const { after, kept } = start(a)
  await after([b])
  expect(start(a, kept[0]).endpoints.all).toEqual([a, b])
  expect(start(c, kept[0]).endpoints.all).toEqual([c])
})

it('the members from the start are tried again when one that has named only itself fails', async () => {
  const { after } = start(a, `members of ${a}\n${b}\n`)
  expect(await after([a])).toEqual([a])
  expect(await after(undefined)).toEqual([a, b])
  expect(await after([a])).toEqual([a])
})

it('the members are not listed again while the store does not change', async () => {
  const { after } = start(a)
  await after([a, b])
  expect(await after([c], false)).toEqual([a, b])
})

it('a new index, a server error and a failed request count as changes of the store', async () => {
  const answers = [[200, '1'], [200, '1'], [200], [404, '2'], [503], []] as const
  const noticed: number[] = []
  let at = 0
  const fetch: HttpClient['fetch'] = async () => {
    const [status, index] = answers[at] ?? []
    if (status === undefined) throw new Error('away')
    const headers = index === undefined ? [] : [['X-Etcd-Index', index] as const]
    return { status, headers, body: (async function* () {})(), discard: () => undefined }
  }
  const client = withChangeNotice({ fetch, addresses: () => [], ...createHandle(() => undefined) }, () =>
    noticed.push(at),
  )
  for (; at < answers.length; at++) await client.fetch({ url: a }).catch(() => undefined)
  expect(noticed).toEqual([0, 3, 4, 5])
})
