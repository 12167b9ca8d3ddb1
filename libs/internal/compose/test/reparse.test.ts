/** The work that the repair of missing indentation may cause. */
import { expect, it, vi } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { convert, start } from './convert.ts'

vi.mock('yaml', async (importOriginal) => {
  const real = await importOriginal<typeof import('yaml')>()
  return { ...real, parseAllDocuments: vi.fn(real.parseAllDocuments) }
})

/** How often the text is parsed, and the line of its first problem. */
function parsesOf(text: string) {
  vi.mocked(parseAllDocuments).mockClear()
  const { problems } = convert(text)
  return { count: vi.mocked(parseAllDocuments).mock.calls.length, line: problems[0]?.line }
}

it('does not parse again for an error in the middle of a line, which no indentation repairs', () => {
  expect(parsesOf('a: {b: c]}\n')).toEqual({ count: 1, line: 1 })
})

it.each([
  ['errors', ']'.repeat(2000)],
  ['warnings', '- !a b\n'.repeat(1000)],
])('parses a file with many %s only a few times', (_, rest) => {
  const { count } = parsesOf(`a: [\n${'b,\n'.repeat(50)}]\n---\n${rest}`)
  expect(count).toBeGreaterThan(1)
  expect(count).toBeLessThan(10)
})

it('accepts a quoted text that continues over 50 lines without indentation', () => {
  const { conversion } = convert(`services:\n  a:\n    image: a\n    command: "a\n${'    b\n'.repeat(49)}    c"\n`)
  expect(start(conversion)).toMatchObject({ command: ['a', ...Array(49).fill('b'), 'c'] })
})
