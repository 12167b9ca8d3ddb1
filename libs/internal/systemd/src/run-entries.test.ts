import { expect, it } from 'vitest'
import { selectRun } from './run-entries.ts'

/** Each word is an entry, one second after the one before. Its letter is its run, and `-` stands for none. */
async function select(words: string) {
  let readCount = 0
  async function* batches() {
    for (const message of words.split(' ')) {
      const invocationId = message.startsWith('-') ? undefined : message[0]
      yield [{ timeMs: 1000 * readCount++, unit: 'a.service', message, invocationId }]
    }
  }
  const messages: string[] = []
  for await (const batch of selectRun(batches(), 'b')) messages.push(...batch.map(({ message }) => message))
  return { selected: messages.join(' '), readCount }
}

it.each([
  ['a1 b1 b2 c1', 'b1 b2'],
  ['a1 -1 a2 b1 -2 b2 -3 c1 -4 c2', 'b1 -2 b2 -3'],
  ['a1 -1 b1', '-1 b1'],
  ['b1 c1 b2', 'b1 b2'],
  ['a1 -1 c1', ''],
])('of %s, the run b has %j', async (words, selected) => expect(await select(words)).toMatchObject({ selected }))

it('stops reading when later runs have begun', async () => {
  expect(await select(`b1${' c'.repeat(50)}`)).toEqual({ selected: 'b1', readCount: 7 })
})
