import { expect, it } from 'vitest'
import { readText } from './handler.ts'

it('a body that is being read keeps its bytes, and none of its chunks', async () => {
  async function* reusingOneChunk() {
    const chunk = new Uint8Array(1)
    for (const byte of Buffer.from('hello')) yield chunk.fill(byte)
  }
  expect(await readText(reusingOneChunk())).toBe('hello')
})
