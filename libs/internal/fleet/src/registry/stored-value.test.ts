import * as v from 'valibot'
import { expect, it } from 'vitest'
import { isValidKeySegment, metadataSchema, parseStoredJson, sanitizeLine } from './stored-value.ts'

it('a value of more than 256 KiB is not parsed', () => {
  expect(parseStoredJson(v.unknown(), '{}'.padEnd(256 * 1024)).ok).toBe(true)
  expect(parseStoredJson(v.unknown(), '{}'.padEnd(256 * 1024 + 1)).ok).toBe(false)
})

it('a line is cut at 1,000 characters', () => expect(sanitizeLine('x'.repeat(1001))).toBe(`${'x'.repeat(999)}…`))

it('metadata has at most 1,000 entries, and no control character in a name or a value', () => {
  const stored = Object.fromEntries(Array.from({ length: 1001 }, (_, at) => [`\u001b${at}`, '\u001b[2J']))
  const entries = Object.entries(v.parse(metadataSchema, stored))
  expect(entries).toHaveLength(1000)
  expect(entries.join()).not.toContain('\u001b')
})

it.each([
  ['257 characters', 'x'.repeat(257)],
  ['a tab', 'a\tb'],
  ['an escape sequence', 'a\u001b[2J'],
])('a key segment with %s is invalid', (_, name) => expect(isValidKeySegment(name)).toBe(false))
