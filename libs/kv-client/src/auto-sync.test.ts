import { seededRandom, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { autoSyncEndpoints } from './auto-sync.ts'
import { createEndpointPool } from './endpoints.ts'

const [a, b, c] = ['https://a:1', 'https://b:1', 'https://c:1']

function start(given: string, before?: string) {
  const [clock, random, stop] = [createManualClock(), seededRandom(1), new AbortController()]
  onTestFinished(() => stop.abort())
  const endpoints = createEndpointPool([given], clock, random)
  const kept: string[] = []
  let listed: readonly string[] | undefined
  const list = async () => listed ?? Promise.reject(new Error('away'))
  const keep = async (text: string) => void kept.push(text)
  void autoSyncEndpoints({ endpoints, before, keep, list, clock, random, log: silentLogger }, stop.signal)
  const after = async (members: typeof listed) => {
    listed = members
    await clock.advance(30_000)
    return endpoints.inOrder()
  }
  return { endpoints, kept, after }
}

it('members come and go; an outage, an empty list and URLs without TLS change nothing', async () => {
  const { after, kept } = start(a)
  expect(await after([a, b])).toEqual([a, b])
  for (const members of [undefined, [], ['http://c:1', 'nonsense']]) expect(await after(members)).toEqual([a, b])
  expect(await after([c])).toEqual([a, c])
  expect(kept).toHaveLength(2)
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
