import { lastLogLines } from '@cluster/unit-manager/internal'
import { expect, it } from 'vitest'
import { createSecretMask, findSecretTexts } from './secret-mask.ts'

const maskOf = (...values: readonly string[]) =>
  createSecretMask(values.flatMap((value) => findSecretTexts(new TextEncoder().encode(value))))

it.each([
  ['hunter2\n', 'login with hunter2 failed, hunter2!', 'login with [secret] failed, [secret]!'],
  ['hunter2\n', `${btoa('hunter2')} ${btoa('hunter2\n')} 68756e74657232`, '[secret]== [secret]= [secret]'],
  ['a "b"/c&d', 'json "a \\"b\\"/c&d" url a%20%22b%22%2Fc%26d', 'json "[secret]" url [secret]'],
  ['DEBUG=true\nPASSWORD="hunter2"\n', 'true: PASSWORD is hunter2', 'true: PASSWORD is [secret]'],
  ['URL=postgres://shop:hunter2@db/shop', 'db refuses hunter2', 'db refuses [secret]'],
  ['{"password": "hunter2"}', 'the password hunter2', 'the password [secret]'],
  ['-----BEGIN-----\r\nfirstline\r\nsecondline', 'bad: secondline', 'bad: [secret]'],
  ['1234', 'pin 1234', 'pin [secret]'],
  ['123', 'pin 123', 'pin 123'],
  ['A=sixsix\nB=fives', 'sixsix fives', '[secret] fives'],
  ['1', 'status 1', 'status 1'],
  ['', 'nothing', 'nothing'],
])('the value %j is masked in %j', (value, line, masked) => expect(maskOf(value)(line)).toBe(masked))

it('values that overlap leave nothing of either', () => {
  expect(maskOf('abcdef', 'defghi')('<abcdefghi>')).toBe('<[secret]>')
})

it('a value is masked on both sides of the cut in a long line', () => {
  const token = Array.from({ length: 60 }, (_, at) => `t${at}x`).join('')
  const [line = ''] = lastLogLines([{ message: `rejected ${token} at login` }])
  expect(maskOf(token)(line)).toBe('rejected [secret]…[secret] at login')
})
