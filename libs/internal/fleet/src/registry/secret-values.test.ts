import { createModelKv } from '@cluster/testing'
import { fakeAgeKey } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { createKeyspace } from './keyspace.ts'
import { createSecretStore, type SecretStore } from './secret-store.ts'
import { activateVersions, deleteAllVersions, deleteVersions, listVersions, stageVersions } from './secret-values.ts'

const facts = { atMs: 0, user: 'ann', only: [], recipient: fakeAgeKey('cluster').recipient }
const openStore = () => createSecretStore(createModelKv(), createKeyspace('/f'))
async function add(store: SecretStore, names = 'pw') {
  const values = names.split(' ').map((name) => ({ ...facts, name, version: 1, sealed: 'sealed' }))
  const staged = await stageVersions(store, 'shop', values)
  await activateVersions(store, 'shop', staged)
  return staged
}
const crash = () => Promise.reject(new Error('crash'))

it('the higher version stays the current one when a slower command finishes after it', async () => {
  const store = openStore()
  await add({ ...store, writeValue: (id, sealed) => add(store).then(() => store.writeValue(id, sealed)) })
  expect(await store.readIndex('shop')).toMatchObject([{ current: 2 }])
})

it('a value whose write fails leaves the earlier one current', async () => {
  const store = openStore()
  await add(store)
  await expect(add({ ...store, writeValue: crash })).rejects.toThrow('crash')
  expect(await store.readIndex('shop')).toMatchObject([{ current: 1, versions: [{}, { isPending: true }] }])
})

it('no value becomes current if the write of another one fails', async () => {
  const store = openStore()
  await add(store, 'crt key')
  const writeValue: SecretStore['writeValue'] = (id, sealed) =>
    id.name === 'key' ? crash() : store.writeValue(id, sealed)
  await expect(add({ ...store, writeValue }, 'crt key')).rejects.toThrow('crash')
  expect(await store.readIndex('shop')).toMatchObject([{ current: 1 }, { current: 1 }])
})

it('deleting a version keeps the same version of another secret', async () => {
  const store = openStore()
  for (const name of ['pw', 'token']) await add(store, name)
  await deleteVersions(store, 'shop', [{ name: 'pw', version: 1 }])
  expect(listVersions(await store.readIndex('shop'))).toMatchObject([{ name: 'token', version: 1 }])
})

it('a destroy that is repeated after a crash deletes every version of every secret', async () => {
  const store = openStore()
  for (const name of ['pw', 'pw', 'token']) await add(store, name)
  const versions = listVersions(await store.readIndex('shop'))
  await expect(deleteAllVersions({ ...store, deleteValue: crash }, 'shop')).rejects.toThrow('crash')
  await deleteAllVersions(store, 'shop')
  for (const version of versions) expect(await store.readValue({ application: 'shop', ...version })).toBeUndefined()
})
