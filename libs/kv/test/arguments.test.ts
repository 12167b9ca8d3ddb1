/** Wrong arguments, as from plain JavaScript or from a guess. Those of the `Kv` methods are in the contract. */
import { ClusterError } from '@cluster/prelude'
import { createModelKv } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createElection, follow, isKvError, KvError, withLock } from '../src/index.ts'

const kv = createModelKv()
const work = (): void => undefined
const signal = AbortSignal.abort()
const firstUpdate = (...given: Parameters<typeof follow>) => follow(...given).next()
const { campaign, leader } = createElection(kv, '/leader')

it.each<[string, (...given: never[]) => unknown, ...unknown[]]>([
  ['kv', withLock, Promise.resolve(kv), '/lock', {}, work],
  ['options', withLock, kv, '/lock', work],
  ['work', withLock, kv, '/lock', {}],
  ['options', withLock, kv, '/lock', 10, work],
  ['ttl', withLock, kv, '/lock', { ttl: 10 }, work],
  ['options.log', withLock, kv, '/lock', { log: work }, work],
  ['kv', createElection, '/leader'],
  ['ttlSeconds', createElection, kv, '/leader', { ttlSeconds: 0.5 }],
  ['value', campaign],
  ['options', leader, signal],
  ['kv', firstUpdate, '/prefix'],
  ['options', firstUpdate, kv, '/prefix', null],
  ['options', firstUpdate, kv, '/prefix', signal],
  ['signal', firstUpdate, kv, '/prefix', { signal: 1 }],
])('the error names %s, case %#', async (name, call, ...given) => {
  const error = await (async () => Reflect.apply(call, undefined, given))().catch((thrown: unknown) => thrown)
  expect(isKvError(error) && [error.code, error.message.split(' ')[0]]).toEqual(['kv/invalid-argument', name])
})

it("instanceof recognises the error of another package's copy of KvError", () => {
  expect(new ClusterError('kv/timeout', '') instanceof KvError).toBe(true)
  expect(new ClusterError('wal/in-use', '') instanceof KvError).toBe(false)
})
