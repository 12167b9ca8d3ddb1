import { expect, it } from 'vitest'
import { lastLogLines, toPublishedLine } from './log-tail.ts'

const linesOf = (...messages: readonly string[]) =>
  lastLogLines(messages.map((message) => ({ message }))).map((line) => toPublishedLine(line, String))

it('keeps the last three non-empty lines', () => {
  expect(linesOf('one', 'two\n\nthree', '  ', 'four')).toEqual(['two', 'three', 'four'])
  expect(linesOf()).toEqual([])
})

it('strips escape sequences and control characters', () => {
  expect(linesOf('\u001b[31mError:\u001b[0m no such\tfile\u0007', '\u001b]0;title\u0007prompt', 'a\u202eb\r')).toEqual([
    'Error: no such file',
    'prompt',
    'a b',
  ])
})

it('cuts the middle out of long lines, between characters', () => {
  const [line = ''] = linesOf(`${'x'.repeat(99)}😀😀😀${'y'.repeat(98)}`)
  expect(line).toBe(`${'x'.repeat(99)}…${'y'.repeat(98)}`)
  expect(linesOf('y'.repeat(200))).toEqual(['y'.repeat(200)])
})
