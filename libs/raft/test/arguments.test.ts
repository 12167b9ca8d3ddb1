import { firstSnapshot, isRaftError, Raft } from '@cluster/raft'
import { expect, it } from 'vitest'

const random = { next: () => 0 }
const raft = new Raft({ id: 'a', random, snapshot: firstSnapshot(['a']) })
const create = (options: unknown) => Reflect.construct(Raft, [options])

it.each<[string, (...values: never[]) => unknown, ...unknown[]]>([
  ['voters', firstSnapshot, 'a'],
  ['data', firstSnapshot, ['a'], 'state'],
  ['options', create],
  ['options.id', create, { id: 1, random }],
  ['options.random', create, { id: 'a', random: Math.random }],
  ['options.snapshot', create, { id: 'a', random, snapshot: ['a'] }],
  ['message', raft.step, []],
  ['data', raft.propose, 'command'],
  ['change.changes', raft.proposeChange, { kind: 'add-voter', member: 'b' }],
  ['target', raft.transferLeadership],
  ['member', raft.unreachable],
  ['member', raft.snapshotEnded],
  ['ready', raft.advance],
  ['number', raft.persisted, {}],
  ['index', raft.applied, '1'],
  ['data', raft.snapshotAt, 1, 'state'],
  ['snapshot', raft.compact],
])('names a wrong %s (case %#)', async (name, call, ...values) => {
  const error: unknown = await (async () => Reflect.apply(call, raft, values))().catch((thrown) => thrown)
  expect(isRaftError(error) && [error.code, error.message.split(' ')[0]]).toEqual(['raft/invalid-argument', name])
})
