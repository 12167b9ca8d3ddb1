import { expect, it } from 'vitest'
import { lastLogLines, mainLogLine, selectPublishedLines, toPublishedLine } from './log-tail.ts'

const linesOf = (...messages: readonly string[]) =>
  selectPublishedLines(
    lastLogLines(messages.map((message) => ({ message }))).map((line) => toPublishedLine(line, String)),
  )

it('keeps the last three non-empty lines', () => {
  expect(linesOf('one', 'two\n\nthree', '  ', 'four')).toEqual(['two', 'three', 'four'])
  expect(linesOf()).toEqual([])
})

it.each([
  [
    "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'left-pad'",
    "  at new NodeError (node:internal/errors:405:5)\n  at link (node:internal/job:76:36) {\n  code: 'ERR_MODULE_NOT_FOUND'\n}\n\nNode.js v20.20.2",
  ],
  [
    'Caused by: java.net.BindException: Address already in use',
    '\tat a.Net.bind0(Native Method)\n\tat a.Error.b(E.java:1)\n\t... 9 more',
  ],
  ['panic: no password', 'goroutine 1 [running]:\nmain.fatal(0x1)\n\t/src/error.go:9 +0x25\nexit status 2'],
])('keeps the error in front of a stack trace: %s', (error, trace) => {
  const lines = linesOf('Error: an earlier one', error, trace)
  expect([lines, mainLogLine(lines)]).toEqual([[error, '…', trace.split('\n').at(-1)?.trim()], error])
})

it('keeps the last lines if they have the error', () => {
  const lines = linesOf('error: early', 'one', 'FATAL: wrong password', 'two', 'three')
  expect([lines, mainLogLine(lines)]).toEqual([['FATAL: wrong password', 'two', 'three'], 'three'])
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
