import { expect, it } from 'vitest'
import { parseGoBoolean, parseGoInteger } from './scalars.ts'

it.each([
  [['1', 't', 'T', 'true', 'TRUE', 'True'], true],
  [['0', 'f', 'F', 'false', 'FALSE', 'False'], false],
  [['', 'yes', 'tRue', ' true', '01'], undefined],
])('%j as a boolean is %s', (texts, value) => expect(texts.map(parseGoBoolean)).toEqual(texts.map(() => value)))

it.each([
  ['12', 12n],
  ['-0x1F', -31n],
  ['010', 8n],
  ['0o17', 15n],
  ['0b101', 5n],
  ['9223372036854775807', 9223372036854775807n],
  ['9223372036854775808', undefined],
  ['08', undefined],
  ['1.0', undefined],
  ['', undefined],
])('%s as a whole number is %s', (text, value) => expect(parseGoInteger(text)).toBe(value))
