import { expect, it } from 'vitest'
import { supportsTtlRefresh } from './refresh-support.ts'

it.each([
  ['2.3.8', true],
  ['2.3.7', true],
  ['3.4.23', true],
  ['10.0.0', true],
  ['2.3.6', false],
  ['2.2.9', false],
  ['0.4.9', false],
  ['unknown', false],
])('etcd %s refreshes without a word, and spoils nothing: %s', (version, can) => {
  expect(supportsTtlRefresh(`{"etcdserver":"${version}","etcdcluster":"2.3.0"}`)).toBe(can)
})

it.each([
  ['2.2.0', false],
  ['3.0.0', true],
  // A new cluster agrees on it in its first seconds.
  ['not_decided', undefined],
])('in a cluster of version %s, whose oldest members would empty the value, it can: %s', (cluster, can) => {
  expect(supportsTtlRefresh(`{"etcdserver":"3.0.1","etcdcluster":"${cluster}"}`)).toBe(can)
})
