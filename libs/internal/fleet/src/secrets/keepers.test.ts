import { createModelKv } from '@cluster/testing'
import { createFakeAgeCipher, fakeAgeKey } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { createKeyspace } from '../registry/keyspace.ts'
import { createSecretStore } from '../registry/secret-store.ts'
import { registerKeeper, sealKey, withNewestKey } from './keepers.ts'
import { createVault } from './vault.ts'

const keyspace = createKeyspace('/f')
const { identity } = fakeAgeKey('cluster')

/** A store with the cluster's key, and its keeper m1. `startWith` starts m1 with another machine key. */
async function openKeeper() {
  const kv = createModelKv()
  const store = createSecretStore(kv, keyspace)
  const options = { store, cipher: createFakeAgeCipher('test'), machine: 'm1', readBackupKeys: async () => [] }
  const startWith = async (name: string) => {
    const keeper = { store, vault: createVault({ ...options, machineKey: fakeAgeKey(name) }) }
    await registerKeeper(keeper)
    return keeper
  }
  const keeper = await startWith('first')
  await sealKey(keeper, undefined, [identity])
  return { kv, keeper, startWith, readKey: async () => (await store.readKey()) ?? expect.unreachable() }
}

it("a keeper's new machine key takes the place of the one that has leaked", async () => {
  const { keeper, startWith, readKey } = await openKeeper()
  const restarted = await startWith('second')
  await sealKey(restarted, await readKey(), [identity])
  expect(await restarted.vault.openKey(await readKey())).toEqual([identity])
  expect(await keeper.vault.unseal(await readKey(), [fakeAgeKey('first').identity])).toBeUndefined()
})

it('a key is not overwritten by an init or a rotation that has not seen it', async () => {
  const { keeper, readKey } = await openKeeper()
  const before = await readKey()
  const rotated = [fakeAgeKey('winner').identity, identity]
  await sealKey(keeper, before, rotated)
  for (const seen of [undefined, before])
    expect(await sealKey(keeper, seen, [fakeAgeKey('loser').identity])).toBe('conflict')
  expect(await keeper.vault.openKey(await readKey())).toEqual(rotated)
})

it('a damaged key or index does not count as absent', async () => {
  const { kv, keeper } = await openKeeper()
  for (const key of [keyspace.secretKey, keyspace.secretIndex('shop')]) await kv.put(key, '{')
  const unreadable = { code: 'fleet/unreadable-secrets' }
  await expect(keeper.store.readKey()).rejects.toMatchObject(unreadable)
  await expect(keeper.store.changeIndex('shop', () => [])).rejects.toMatchObject(unreadable)
})

it('a new key keeps all earlier ones, and a replaced key never becomes the newest again', () => {
  expect(withNewestKey(['b', 'a'], 'c')).toEqual(['c', 'b', 'a'])
  expect(withNewestKey(['b', 'a'], 'a')).toEqual(['b', 'a'])
})
