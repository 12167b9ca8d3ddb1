import { toPublishedLine } from '@cluster/unit-manager'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { createSecretMask, findSecretTexts } from './secret-mask.ts'

const maskOf = (...values: readonly string[]) =>
  createSecretMask(values.flatMap((value) => findSecretTexts(new TextEncoder().encode(value))))

it.each([
  ['hunter2\n', 'login with hunter2 failed, hunter2!', 'login with [secret] failed, [secret]!'],
  ['hunter2\n', `${btoa('hunter2')} ${btoa('hunter2\n')} 68756e74657232`, '[secret] [secret] [secret]'],
  ['a "b"/c&d', 'json "a \\"b\\"/c&d" url a%20%22b%22%2Fc%26d', 'json "[secret]" url [secret]'],
  ['a b~c&d', 'form a+b%7Ec%26d', 'form [secret]'],
  ['???>>>?', 'Pz8_Pj4-Pw== Pz8_Pj4-Pw', '[secret] [secret]'],
  ['postgres://shop:p%40ssword@db/shop', 'db refuses p@ssword', 'db refuses [secret]'],
  ['postgres://shop:100%sure@db/shop', 'db refuses 100%sure', 'db refuses [secret]'],
  ['DEBUG=true\nPASSWORD="hunter2"\n', 'true: PASSWORD is hunter2', 'true: PASSWORD is [secret]'],
  ['URL=postgres://shop:hunter2@db/shop', 'db refuses hunter2', 'db refuses [secret]'],
  ['{"password": "hunter2"}', 'the password hunter2', 'the password [secret]'],
  ['-----BEGIN-----\r\nfirstline\r\nsecondline', 'bad: secondline', 'bad: [secret]'],
  ['x7Q=kW9p"Lm2zR4"t', 'kW9p"Lm2zR4"t Lm2zR4', 'kW9p"Lm2zR4"t Lm2zR4'],
  ['postgres://shop:hunter2@db/shop', 'db refuses hunter2', 'db refuses [secret]'],
  ['{"password":"hunter2"}', 'the password hunter2', 'the password [secret]'],
  ['\ufffda\ufffd\ufffdb\ufffd\nc\ufffd', '\ufffda\ufffd\ufffdb\ufffd', '\ufffda\ufffd\ufffdb\ufffd'],
  ['A="a\\$b\\"c\\\\d"', 'got a$b"c\\d', 'got [secret]'],
  ["A=one\\ two\nB='thr'ee\\\nfour", 'one two, threefour', '[secret], [secret]'],
  ['MODE="production"\nA=productions', 'production, productions', 'production, [secret]'],
  ['HOST=localhost\nA=1', 'localhost', 'localhost'],
  ['production', 'production', '[secret]'],
  ['1234', 'pin 1234', 'pin [secret]'],
  ['123', 'pin 123', 'pin 123'],
  ['A=sixsix\nB=fives', 'sixsix fives', '[secret] fives'],
  ['1', 'status 1', 'status 1'],
  ['', 'nothing', 'nothing'],
])('the value %j is masked in %j', (value, line, masked) => expect(maskOf(value)(line)).toBe(masked))

it.each(['development', 'staging', 'testing', 'enabled', 'disabled', 'default', 'WARNING'])(
  'the common word %s in a file is not masked',
  (word) => expect(maskOf(`A=${word}\nB=1`)(word)).toBe(word),
)

const hunter = 'hun/ter&2'

it.each([
  hunter,
  `first line\n${hunter}`,
  `first line\r${hunter}`,
  `A=1\nPASSWORD=${hunter}`,
  `PASSWORD=${hunter}`,
  `db.password=${hunter}`,
  `dbPassword=${hunter}`,
  `password: ${hunter}`,
  `login with "${hunter}" now`,
  `login with '${hunter}' now`,
  `["${hunter}"]`,
])('the password in the value %j is masked, and so is the value in each encoding', (value) => {
  const bytes = Buffer.from(value)
  const hex = bytes.toString('hex')
  const encoded = [bytes.toString('base64'), btoa(value).replaceAll('=', ''), hex, hex.toUpperCase()]
  const escaped = [value, hunter].flatMap((text) => [text, JSON.stringify(text).slice(1, -1), encodeURIComponent(text)])
  for (const text of [...encoded, ...escaped]) expect(maskOf(value)(`<${text}>`), text).toBe('<[secret]>')
})

it('values that overlap leave nothing of either', () => {
  expect(maskOf('abcdef', 'defghi')('<abcdefghi>')).toBe('<[secret]>')
})

const password = fc.stringMatching(/^[A-Z\d+/]{12,300}$/, { size: 'max' })
const secretAround = fc.constantFrom(
  (value: string) => value,
  (value: string) => `a=1\npassword=${value}\n`,
  (value: string) => `{"password": "${value}"}`,
  (value: string) => `-----begin-----\n${value}\n-----end-----`,
)

it('a text with any pieces of a password, but not all of it, stays as it is', async () => {
  const separator = fc.constantFrom('…', '...', ' ', '\n', '"', 'password=', '[secret]', '\0', '\x1b[m')
  const pieces = fc.array(fc.tuple(separator, fc.nat(8), fc.nat(300)), { minLength: 1, maxLength: 4 })
  await fc.assert(
    fc.property(password, secretAround, pieces, (value, around, cuts) => {
      const text = cuts
        .map(([mark, from, length]) => mark + value.slice(from, from + (length % value.length)) + mark)
        .join('')
      expect(maskOf(around(value))(text)).toBe(text)
    }),
  )
})

it('a line with a password is published alike for any value and length, wherever the line is cut', async () => {
  await fc.assert(
    fc.property(password, secretAround, fc.nat(250), fc.nat(250), (value, around, before, after) => {
      const line = (text: string): string => `${'<'.repeat(before)}${text}${'>'.repeat(after)}`
      expect(toPublishedLine(line(value), maskOf(around(value)))).toBe(toPublishedLine(line('[secret]'), String))
    }),
  )
})

it.each([
  ['pass\tword', 'pass\tword'],
  ['password', 'pass\x1b[31mword'],
])('the value %j is masked in the published line %j', (value, line) =>
  expect(toPublishedLine(line, maskOf(value))).toBe('[secret]'),
)
