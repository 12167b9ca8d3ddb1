import { isClusterError } from '@cluster/prelude'
import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { createSnapshotRestorer, createStore, type Store } from '../../src/index.ts'

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

function snapshotOf(store: Store): string {
  const parts: string[] = []
  const snapshot = store.snapshot()
  for (let part = snapshot.next(); part !== undefined; part = snapshot.next()) parts.push(latin1(part))
  return parts.join('')
}

function filled(count: number): Store {
  const store = createStore()
  for (let at = 0; at < count; at += 1) {
    const command = { kind: 'set', path: `/1/d${at % 3}/k${at}`, value: `value ${at}`, isDirectory: false } as const
    const deadlineMs = at % 2 === 0 ? undefined : 5000 + at
    store.apply({ ...command, deadlineMs, isRefresh: false }, { index: 0, timeMs: 0 })
  }
  store.apply({ kind: 'delete', path: '/1/d1', isDirectory: true, isRecursive: true }, { index: 0, timeMs: 0 })
  return store
}

/** One part. A snapshot's checksums are the file's: what comes here may be anything that a wrong program wrote. */
fuzz(import.meta.url, {
  examples: [0, 1, 9].map((count) => snapshotOf(filled(count))),
  words: ['\0', '\x01', '\x7f', '\x80', '\xff\xff\xff\xff\x0f', '\xff\xff\xff\xff\xff\xff\xff\xff\x7f', '/', '..'],
  check: (input) => {
    try {
      const restore = createSnapshotRestorer()
      restore.add(Buffer.from(input, 'latin1'))
      const store = restore.finish()
      // A store that was restored without an error must work like any other.
      const reading = store.read('/', { isRecursive: true, isSorted: true })
      if (reading.kind === 'listing') while (!reading.isComplete) reading.next()
      store.apply({ kind: 'sync', timeMs: 1e15 }, { index: 0, timeMs: 1e15 })
      const again = createSnapshotRestorer()
      again.add(Buffer.from(snapshotOf(store), 'latin1'))
      expect(again.finish().nodeCount).toBe(store.nodeCount)
      return `taken ${store.nodeCount}`
    } catch (error) {
      if (!isClusterError(error) || !/^kv-store\/(invalid-snapshot|unknown-version)$/.test(error.code)) throw error
      return error.message.replace(/\d+/g, '')
    }
  },
})
