import { expect, it } from 'vitest'
import { walkNodeKeys } from './imported-keys.ts'

it('walks a directory that has more children than a function can take arguments', () => {
  const node = { key: '/key', value: '', isDirectory: false, nodes: [], createdIndex: 1, modifiedIndex: 1 }
  const root = { ...node, key: '', isDirectory: true, nodes: Array(200_000).fill(node) }
  expect([...walkNodeKeys(root)]).toHaveLength(200_000)
})
