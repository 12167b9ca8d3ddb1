import { expect, it } from 'vitest'
import { booleanFlag, choiceFlag, durationFlag, integerFlag, numberFlag, stringFlag } from './flag-types.ts'

const help = 'what it is for'

it.each([
  ['1', true],
  ['t', true],
  ['True', true],
  ['0', false],
  ['FALSE', false],
  ['yes', undefined],
  ['', undefined],
])('boolean %j is %s', (text, expected) => {
  const value = booleanFlag({ help, default: false }).parse(text)
  expect(value.ok ? value.value : undefined).toBe(expected)
})

it.each([
  ['1', 1],
  ['1.5', 1.5],
  ['-2', -2],
  ['1e3', 1000],
  ['', undefined],
  [' 1', undefined],
  ['0x10', undefined],
  ['1s', undefined],
  ['NaN', undefined],
  ['Infinity', undefined],
])('number %j is %s', (text, expected) => {
  const value = numberFlag({ help, default: 0 }).parse(text)
  expect(value.ok ? value.value : undefined).toBe(expected)
})

it('keeps numbers within their bounds, and whole where asked', () => {
  const port = integerFlag({ help, default: 1, min: 1, max: 65_535 })
  expect(port.parse('0')).toEqual({ ok: false, error: 'expected 1 to 65535' })
  expect(port.parse('1.5')).toEqual({ ok: false, error: 'expected a whole number' })
  expect(port.parse('65535').ok).toBe(true)
})

it('keeps durations within their bounds', () => {
  const ttl = durationFlag({ help, default: 6000, min: 1000 })
  expect(ttl.parse('10ms')).toEqual({ ok: false, error: 'expected at least 1s' })
  expect(ttl.parse('1m')).toEqual({ ok: true, value: 60_000 })
  expect(ttl.defaultText).toBe('6s')
})

it('takes only the words of a choice', () => {
  const format = choiceFlag({ help, default: 'text', choices: ['text', 'json'] })
  expect(format.parse('json')).toEqual({ ok: true, value: 'json' })
  expect(format.parse('xml')).toEqual({ ok: false, error: 'expected one of text, json' })
})

it('asks the validation of the declaration', () => {
  const option = stringFlag({ help, default: '', validate: (text) => (text === 'no' ? 'not this' : undefined) })
  expect(option.parse('no')).toEqual({ ok: false, error: 'not this' })
  expect(option.parse('yes')).toEqual({ ok: true, value: 'yes' })
})
