import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type ClusterSettings, isReplicaError, openReplica } from '@cluster/replica'
import { commandEnvelopeKind, jsonCodec, resolveClusterSettings, wrapWithMemberList } from '@cluster/replica/internal'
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
  ['options.snapshots.entries', openReplica, { ...options, snapshots: { entries: 5 } }],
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

const keyPair = { key: 'key', cert: 'cert' }

it.each<[string, string, Partial<ClusterSettings>, boolean]>([
  ['TLS without a CA', 'https://192.0.2.1:1', { tls: keyPair }, false],
  ['TLS with a CA', 'https://192.0.2.1:1', { tls: { ...keyPair, ca: 'ca' } }, true],
  ['trustsNetwork', 'http://192.0.2.1:1', { trustsNetwork: true }, true],
  [
    'a loopback URL and another listen',
    'http://127.0.0.1:1',
    { listen: { kind: 'tcp', host: '0.0.0.0', port: 1 } },
    false,
  ],
])('listens beyond loopback only with a CA or trustsNetwork: %s', (_, url, settings, isAccepted) => {
  const resolve = () => resolveClusterSettings({ id: 'a', members: { a: url }, ...settings })
  if (isAccepted) expect(resolve).not.toThrow()
  else expect(resolve).toThrow('could change the state')
})

it("passes on the state machine's content, and which commands work while the disk is full", () => {
  const content = { version: 1, parts: () => [] }
  const inner = { ...machine, content, takesRoom: (command: unknown) => command !== 'delete' }
  const wrapped = wrapWithMemberList<unknown, number>(inner, jsonCodec).machine
  const takesRoom = (kind: number, value: string) => wrapped.takesRoom?.({ kind, content: jsonCodec.encode(value) })
  const { command, started } = commandEnvelopeKind
  expect([takesRoom(command, 'put'), takesRoom(command, 'delete'), takesRoom(started, 'a')]).toEqual([
    true,
    false,
    false,
  ])
  expect(wrapped.content).toBe(content)
})

it('a removed member is not listed again when its start is committed late, also after a snapshot', async () => {
  const open = () => wrapWithMemberList<unknown, number>(machine, jsonCodec)
  const [leader, follower] = [open(), open()]
  leader.membership.found(['a', 'b'].map((id) => ({ id, peerUrls: [id] })))
  leader.membership.change({ kind: 'remove', id: 'b' }, 2)
  await follower.machine.restore(Readable.from(leader.machine.snapshot()))
  const content = jsonCodec.encode({ id: 'b', url: 'b', hasStarted: true })
  follower.machine.apply({ kind: commandEnvelopeKind.started, content }, { index: 3, timeMs: 0 })
  expect(follower.membership.read('c1')).toMatchObject({ members: [{ id: 'a' }], removed: ['b'] })
})
