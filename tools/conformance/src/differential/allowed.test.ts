import { expect, it } from 'vitest'
import { allowedDifferences } from './allowed.ts'

const event = (action: string, node: string, prevNode = ',"dir":true') =>
  `{"action":"${action}","node":{"key":"/a\\"b"${node},"modifiedIndex":2},"prevNode":{"key":"/a\\"b"${prevNode}}}\n`
const [without, withDir] = [event('expire', ''), event('expire', ',"dir":true')]

it.each([
  ['one expiry', without, withDir, true],
  ['a stream of expiries', without + without, withDir + withDir, true],
  ['a deletion', event('delete', ''), event('delete', ',"dir":true'), false],
  ['the previous node', event('expire', '', ''), withDir, false],
  ['a stream that also lacks an event', without, withDir + withDir, false],
])('a missing `dir` is allowed only in the node of an expiry: %s', (_, ours, theirs, isAllowed) => {
  const exchange = {
    request: { method: 'GET', path: '/v2/keys/?wait=true', headers: {} },
    ours: { status: 200, headers: {}, body: ours },
    theirs: { status: 200, headers: {}, body: theirs },
    slackSeconds: 1,
    hasEmptyPattern: false,
  }
  expect(allowedDifferences.some(({ applies }) => applies(exchange))).toBe(isAllowed)
})
