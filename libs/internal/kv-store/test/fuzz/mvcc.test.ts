import { isClusterError } from '@cluster/prelude'
import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { createMvccStore, decodeMvccCommand, type MvccStore, prefixRange, validateCommand } from '../../src/index.ts'
import { createDraws } from '../v3/draw-command.ts'
import { encode, partsOf, reclaimAll, render, restore } from '../v3/support.ts'

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const at = { term: 1, timeMs: 0 }

function applyRandom(store: MvccStore, seed: number, count: number): MvccStore {
  const { command } = createDraws(seed, store)
  for (let left = count; left > 0; left--) store.apply(command(), at)
  return store
}

const snapshots = [1, 2, 3, 4].flatMap((seed) => partsOf(applyRandom(createMvccStore(), seed, 15 * seed)))
const commands = Array.from({ length: 40 }, createDraws(1, createMvccStore()).command).map(encode)
const isShort = (bytes: Uint8Array): boolean => bytes.length < 2000

/** Returns the store that the input gives, as a snapshot of one part (`s`) or as a command (`c`). */
function read(input: string): MvccStore {
  const [bytes, store] = [new Uint8Array(Buffer.from(input.slice(1), 'latin1')), createMvccStore({ nodeKeysMax: 4 })]
  if (input.startsWith('s')) return restore(store, [bytes])
  const command = decodeMvccCommand(bytes)
  if (validateCommand(command) === undefined) applyRandom(store, 1, 10).apply(command, at)
  return store
}

/** Checksums are the files' matter: what comes here may be anything that a wrong program wrote. */
fuzz(import.meta.url, {
  examples: [
    ...snapshots.filter(isShort).map((bytes) => `s${latin1(bytes)}`),
    ...commands.filter(isShort).map((bytes) => `c${latin1(bytes)}`),
  ],
  words: [
    '\0',
    '\x01',
    '\x03',
    '\x04',
    '\x7f',
    '\x80',
    '\xff\xff\xff\xff\x0f',
    '\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01',
  ],
  check: (input) => {
    let store: MvccStore
    try {
      store = read(input)
    } catch (error) {
      if (!isClusterError(error) || !/^kv-store\/(invalid-|unknown-version)/.test(error.code)) throw error
      return error.message.replace(/\d+/g, '')
    }
    // A store that was read without an error must work like any other.
    reclaimAll(applyRandom(store, 2, 10))
    const all = { kind: 'range', ...prefixRange('') } as const
    expect(render(restore(createMvccStore(), partsOf(store)).read(all))).toBe(render(store.read(all)))
    expect(store.read(all)).toMatchObject({ count: store.stats.keys })
    return `taken ${store.stats.keys}`
  },
})
