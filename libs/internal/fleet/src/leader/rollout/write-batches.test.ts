import type { Write } from '@cluster/rollout'
import { expect, it } from 'vitest'
import { batchWrites } from './write-batches.ts'

const destroy = (name: string): Write => ({ kind: 'destroy', unit: `${name}.service`, before: undefined })
const setTo =
  (after: 'inactive' | 'launched') =>
  (name: string): Write => ({ kind: 'target-state', unit: `${name}.service`, before: 'loaded', after })

it.each([
  ['deletes a template after its instances', ['web@1', 'web@2', 'web@'].map(destroy), [2, 1]],
  ['keeps the order of groups', ['web@1', 'log@1', 'db', 'mail'].map(destroy), [1, 1, 1, 1]],
  [
    'unloads instances together, before a deletion',
    [...['web@1', 'web@2'].map(setTo('inactive')), destroy('web@3')],
    [2, 1],
  ],
  ['launches instances in their order', ['web@1', 'web@2'].map(setTo('launched')), [1, 1]],
])('%s', (_, writes, sizes) => {
  const batches = batchWrites(writes)
  expect([batches.map(({ length }) => length), batches.flat()]).toEqual([sizes, writes])
})

const create = (name: string): readonly Write[] => [
  { kind: 'owner', unit: `${name}.service`, before: undefined, after: 'shop' },
  { kind: 'create', unit: `${name}.service`, text: { hash: 'a', text: '', options: [] }, targetState: 'launched' },
]
const instances = (count: number) => Array.from({ length: count }, (_, at) => `web@${at + 1}`).flatMap(create)

it('creates many instances of a group together, after all their owners', () => {
  const kinds = batchWrites(instances(17)).map((batch) => batch.map(({ kind }) => kind))
  expect(kinds).toEqual([Array(17).fill('owner'), Array(17).fill('create')])
})

it.each([
  ['a few instances', instances(16)],
  ['instances and their template', [...create('web@'), ...instances(17)]],
  ['instances of two groups', [...create('db@1'), ...instances(17)]],
  ['instances beside another write', [destroy('web@18'), ...instances(17)]],
])('creates %s in order', (_, writes) => expect(batchWrites(writes)).toEqual(writes.map((write) => [write])))
