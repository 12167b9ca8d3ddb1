import { escapeGoJson } from '@cluster/go-text'
import { createStore, type Store } from '@cluster/kv-store'
import { describe, expect, it } from 'vitest'
import { createDirectoryJsonBody } from '../../src/v2/listing-body.ts'

const set = (store: Store, path: string, value: string) =>
  store.apply(
    { kind: 'set', path, value, isDirectory: false, deadlineMs: undefined, isRefresh: false },
    { index: 0, timeMs: 0 },
  )

describe('the body of a long answer', () => {
  it.each(['"quoted" ', 'plain', 'Gr\xc3\xbc\xc3\x9fe \xf0\x9f\x98\x80 \xe2\x80\xa8', '\x80\xff\xe2\x82'])(
    'is whole where a value comes in pieces: %j',
    (text) => {
      const store = createStore()
      // One more letter moves all characters over the ends of the pieces.
      for (const start of ['', 'a', 'ab', 'abc']) {
        const value = start + text.repeat(300_000 / text.length)
        set(store, '/1/d/long', value)
        set(store, '/1/d/next', 'short')
        const shown = `{"key":"/d/long","value":"${escapeGoJson(value)}",`
        for (const path of ['/1/d/long', '/1/d']) {
          const reading = store.read(path, { isRecursive: false, isSorted: true })
          if (reading.kind !== 'listing') throw new Error('no listing')
          const parts = createDirectoryJsonBody(reading, path, 0)
          let body = ''
          while (!parts.isComplete) {
            const part = parts.next()
            expect(part.length).toBeLessThan(131_072 * 6 + 200)
            body += part
            set(store, '/1/d/long', 'changed meanwhile')
          }
          expect([body.includes(shown), body.endsWith('}}\n')]).toEqual([true, true])
          expect(JSON.parse(body)).toMatchObject({ action: 'get' })
          set(store, '/1/d/long', value)
        }
      }
    },
  )

  it('comes in slices also where long paths are most of it', () => {
    const store = createStore()
    const directory = `/1/${'d'.repeat(100_000)}`
    for (let child = 0; child < 50; child++) set(store, `${directory}/${child}`, '')
    const reading = store.read('/1', { isRecursive: true, isSorted: false })
    if (reading.kind !== 'listing') throw new Error('no listing')
    const parts = createDirectoryJsonBody(reading, '/1', 0)
    let body = ''
    while (!parts.isComplete) {
      const part = parts.next()
      expect(part.length).toBeLessThan(500_000)
      body += part
    }
    expect(JSON.parse(body)).toMatchObject({ node: { nodes: [{ nodes: { length: 50 } }] } })
  })
})
