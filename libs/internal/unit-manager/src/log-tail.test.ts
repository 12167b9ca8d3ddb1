import { expect, it } from 'vitest'
import { isQuotable, lastLogLines, mainLogLine, selectPublishedLines, toPublishedLine } from './log-tail.ts'

const linesOf = (...messages: readonly string[]) =>
  selectPublishedLines(
    lastLogLines(messages.map((message) => ({ message }))).map((line) => toPublishedLine(line, String)),
  )

it('keeps the last three non-empty lines', () => {
  expect(linesOf('one', 'two\n\nthree', '  ', 'four')).toEqual(['two', 'three', 'four'])
  expect(linesOf()).toEqual([])
  expect(linesOf('one', 'c0'.repeat(32))).toEqual(['one'])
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
  [
    'Error: listen EADDRINUSE: address already in use :::80',
    "  at listen (node:net:1)\nEmitted 'error' event on Server instance at:\n  at emit (node:net:2) {\n  errno: -98,\n}\nNode.js v20",
  ],
  [
    'error: role "shop" does not exist',
    "  at parse (pg.js:1) {\n  severity: 'FATAL',\n  code: '28000',\n  routine: 'error'\n}\nNode.js v20",
  ],
  ['ERROR no licence', `${'closing a worker\n'.repeat(5000)}bye`],
  ['panic: no password', 'goroutine 1 [running]:\nmain.fatal(0x1)\n\t/src/error.go:9 +0x25\nexit status 2'],
])('keeps the error in front of a stack trace: %s', (error, trace) => {
  const lines = linesOf('Error: an earlier one', error, trace)
  expect([lines, mainLogLine(lines)]).toEqual([[error, '…', trace.split('\n').at(-1)?.trim()], error])
})

it('keeps the cause, and the error of a wrapper after it', () => {
  const lines = linesOf("Error: Cannot find module 'pg'", 'a\nb', 'npm error command failed', 'c\nd\ne')
  expect(lines).toEqual(["Error: Cannot find module 'pg'", '…', 'npm error command failed', '…', 'e'])
})

it('does not take an error that the program has long survived for the cause', () => {
  const lines = linesOf('db: connection refused, retrying', 'GET / 200\n'.repeat(101), 'FATAL: bad migration')
  expect([lines, mainLogLine(lines)]).toEqual([
    ['GET / 200', 'GET / 200', 'FATAL: bad migration'],
    'FATAL: bad migration',
  ])
})

it('finds the cause in the middle of a long line in JSON, and no error in an empty field', () => {
  const message = 'password authentication failed for user shop'
  const failure = JSON.stringify({ host: 'x'.repeat(150), message, stack: 'y'.repeat(300) })
  const last = '{"msg":"closing","error":null}'
  const lines = linesOf(failure, '{"msg":"flushing","error":""}', 'a\nb\nc', last)
  expect(lines).toEqual([expect.stringContaining(message), '…', last])
  expect(lines[0]).toHaveLength(200)
})

it('searches a limited length, but always the last line', () => {
  const messages = ['error: early', 'x'.repeat(300_000)]
  expect(lastLogLines(messages.map((message) => ({ message })))).toEqual(messages.slice(1))
})

it('keeps the last lines if they have the error', () => {
  const lines = linesOf('error: early', 'one', 'FATAL: wrong password', 'two', 'three')
  expect([lines, mainLogLine(lines)]).toEqual([['FATAL: wrong password', 'two', 'three'], 'three'])
})

it("quotes none of systemd's lines, except that of a kill for lack of memory", () => {
  expect([undefined, true].map((isOomKill) => isQuotable({ program: 'systemd', isOomKill }))).toEqual([false, true])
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
