import type { KvEntry } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { expect, it } from 'vitest'
import { planCopy } from './plan-copy.ts'

const entry = (key: string, value: string, ttlSeconds?: number): KvEntry => ({
  key,
  value,
  revision: toRevision(1),
  ...(ttlSeconds === undefined ? {} : { ttlSeconds }),
})
const planned = (source: readonly KvEntry[], target: readonly KvEntry[]) => {
  const { puts, deletes, lost } = planCopy(source, target)
  return { puts: puts.map(({ value }) => value), deletes, lost }
}
const nothing = { puts: [], deletes: [], lost: [] }

it('what is the same is left alone, what differs is replaced, what is gone is removed', () => {
  const target = [entry('/a', 'same'), entry('/b', 'old'), entry('/c', 'gone')]
  expect(planned([entry('/a', 'same'), entry('/b', 'new'), entry('/d', 'more')], target)).toEqual({
    puts: ['new', 'more'],
    deletes: ['/c'],
    lost: ['/b', '/c'],
  })
})

it('of two leases of a subnet the one that was renewed later counts, and none is removed', () => {
  expect(planned([entry('/s', 'old', 3000)], [entry('/s', 'renewed', 86_000)])).toEqual(nothing)
  expect(planned([entry('/s', 'renewed', 86_000)], [entry('/s', 'old', 3000)]).puts).toEqual(['renewed'])
  expect(planned([entry('/s', 'x', 86_000)], [entry('/s', 'x', 85_990)])).toEqual(nothing)
  expect(planned([entry('/s', 'x', 86_000)], [entry('/s', 'x', 3000)])).toEqual({ ...nothing, puts: ['x'] })
  expect(planned([], [entry('/s', 'of a machine that came later', 86_000)])).toEqual(nothing)
})

it('a lease that has become a reservation, or the other way round, is written', () => {
  expect(planned([entry('/s', 'x')], [entry('/s', 'x', 100)])).toEqual({ ...nothing, puts: ['x'] })
  expect(planned([entry('/s', 'x', 100)], [entry('/s', 'x')])).toEqual({ ...nothing, puts: ['x'] })
})
