import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isReplicaError, openReplica } from '@cluster/replica'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, expect, it } from 'vitest'

const directory = await mkdtemp(join(tmpdir(), 'replica-arguments-'))
const machine = { apply: () => 0, snapshot: () => [], restore: async () => undefined }
const options = { id: 'a', members: { a: `http://127.0.0.1:${await freePort()}` }, directory, machine }
const replica = await openReplica(options)
afterAll(async () => {
  await replica.close()
  await rm(directory, { recursive: true })
})

it.each<[string, (...values: never[]) => unknown, ...unknown[]]>([
  ['options', openReplica],
  ['options.members', openReplica, { ...options, members: ['a'] }],
  ['options.dir', openReplica, { ...options, dir: directory }],
  ['options.directory', openReplica, { ...options, directory: undefined }],
  ['options.machine.restore', openReplica, { ...options, machine: { ...machine, restore: undefined } }],
  ['options.machine.apply', openReplica, { ...options, machine: { ...machine, apply: async () => 0 } }],
  ['member', replica.addMember, 'b'],
  ['id', replica.removeMember, { id: 'b' }],
])('names a wrong %s', async (name, call, ...values) => {
  const error: unknown = await (async () => Reflect.apply(call, undefined, values))().catch((thrown) => thrown)
  expect(isReplicaError(error) && [error.code, error.message.split(' ')[0]]).toEqual(['replica/invalid-argument', name])
})

it('an apply that returns a promise ends the member', async () => {
  const failures: Error[] = []
  await using promising = await openReplica({
    ...options,
    members: { a: `http://127.0.0.1:${await freePort()}` },
    directory: join(directory, 'promising'),
    machine: { ...machine, apply: (_: number) => Promise.resolve(0) },
    onFatal: (error) => failures.push(error),
  })
  await expect(promising.propose(1)).rejects.toMatchObject({ failure: 'stopped' })
  expect(failures).toMatchObject([{ code: 'replica/invalid-argument' }])
})

it('recognises the error of a directory that is in use', async () => {
  const members = { a: `http://127.0.0.1:${await freePort()}` }
  const error: unknown = await openReplica({ ...options, members }).catch((thrown) => thrown)
  expect(isReplicaError(error) && error.code).toMatch(/^wal\//)
})
