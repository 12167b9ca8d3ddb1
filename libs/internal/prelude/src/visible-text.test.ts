import { expect, it } from 'vitest'
import { escapeControlCharacters } from './visible-text.ts'

it('escapes terminal controls and line breaks, and nothing else', () => {
  expect(escapeControlCharacters('\u001b[2J\u001b]0;x\u0007 a\nb\r\u009b\u202e\u2028')).toBe(
    '<U+001B>[2J<U+001B>]0;x<U+0007> a<U+000A>b<U+000D><U+009B><U+202E><U+2028>',
  )
  expect(escapeControlCharacters('tab\t, é, 👩‍👩‍👧, no-break\u00a0space')).toBe('tab\t, é, 👩‍👩‍👧, no-break\u00a0space')
})
