/** Wrong arguments, as from plain JavaScript or from a guess. Those of the `Kv` methods are in the contract. */
import { existsSync } from 'node:fs'
import { expect, it } from 'vitest'
import { isKvError, isStoreError, openStore } from '../src/index.ts'
import { prepareStores } from './three-stores.ts'

const dir = '/nonexistent/store'
const members = { a: 'http://127.0.0.1:1' }

it.each<[string, unknown]>([
  ['options', undefined],
  ['options', dir],
  ['options.dir', {}],
  ['options.directory', { directory: dir }],
  ['options.peerPort', { dir, peerPort: {} }],
  ['options.members', { dir, id: 'a' }],
  ['options.id', { dir, members }],
  ['options.id', { dir, id: 1, members }],
  ['options.members', { dir, id: 'a', members: [members.a] }],
  ['options.members', { dir, id: 'a', members: { a: 7380 } }],
  ['options.joins', { dir, id: 'a', members, joins: members.a }],
  ['options.members', { dir, tls: { key: 'k', cert: 'c' } }],
  ['options.serve', { dir, serveTls: { key: 'k', cert: 'c' } }],
  ['options.serve', { dir, serve: 2379 }],
  ['options.serve', { dir, serve: { host: '127.0.0.1', port: 2379 } }],
  ['options.timing', { dir, timing: { electionMs: 500 } }],
  ['options.log', { dir, log: () => undefined }],
])('openStore names %s in %j', async (name, options) => {
  const error = await Reflect.apply(openStore, undefined, [options]).catch((thrown: unknown) => thrown)
  expect(isKvError(error) && [error.code, error.message.split(' ')[0]]).toEqual(['kv/invalid-argument', name])
  expect(existsSync(dir)).toBe(false)
})

it.each([
  ['replica/invalid-member', { dir, id: 'b', members }],
  ['replica/invalid-member', { dir, id: 'a', members: { a: '127.0.0.1:1' } }],
  ['replica/invalid-member', { dir, id: 'a', members: { a: 'http://10.0.0.1:1' } }],
  ['wal/no-parent', { dir }],
])('isStoreError recognises %s for %j', async (code, options) => {
  const error = await openStore(options).catch((thrown: unknown) => thrown)
  expect(isStoreError(error) && error.code).toBe(code)
})

it("a store's methods name a wrong argument", async () => {
  await using stores = await prepareStores()
  const store = await stores.openAlone('a')
  for (const [name, method, ...rest] of [
    ['options', 'ready', AbortSignal.abort()],
    ['options.timeoutMs', 'ready', { timeoutMs: 1 }],
    ['member', 'addMember', 'b', members.a],
    ['member.url', 'addMember', { id: 'b' }],
    ['id', 'removeMember', { id: 'b' }],
    ['options', 'removeMember', 'b', true],
    ['signal', 'get', '/key', { isLocal: true }],
  ] as const) {
    const message = expect.stringMatching(`^${name} `)
    await expect(Reflect.apply(store[method], store, rest)).rejects.toMatchObject({
      code: 'kv/invalid-argument',
      message,
    })
  }
})
