import { expect, it } from 'vitest'
import { createArgumentChecker, argumentRules as is } from './argument-checker.ts'

const check = createArgumentChecker((message) => new Error(message))
const rules = { names: is.arrayOf(is.string), port: is.optional(is.integer(1, 9)) }

it.each([
  [undefined, 'options is missing, expected an object with names, port'],
  [Promise.resolve({}), 'options is a promise (is an await missing?), expected an object with names, port'],
  [{ names: 'secret' }, 'options.names is a string, expected an array, each item a string'],
  [{ names: [], port: 1.5 }, 'options.port is 1.5, expected a whole number from 1 to 9'],
  [{ names: ['a', 5] }, 'options.names[1] is 5, expected a string'],
  [{ name: [] }, 'options.name is unknown, expected one of names, port'],
])('names the wrong part of %j, without the content of a string', (options, message) => {
  expect(() => check.options('options', options, rules)).toThrow(new Error(message))
})

it('ignores members without a rule, unless they are options', () => {
  expect(() => check.members('request', { names: ['a'], other: 1 }, rules)).not.toThrow()
})

const action = is.oneOf(['read', 'run'])
const certificate = is.having('a certificate', 'pem', 'serial')

it.each([
  ['secret', is.optional(action), 'it has an invalid value, expected one of read, run'],
  ['', action, 'it is empty, expected one of read, run'],
  [{}, action, 'it is an object, expected one of read, run'],
  [{ pem: 'secret' }, certificate, 'it has no serial, expected a certificate'],
  [['secret'], is.either(is.string, is.arrayOf(certificate)), 'it[0] is a string, expected a certificate'],
  [[['secret']], is.arrayOf(is.arrayOf(action)), 'it[0][0] has an invalid value, expected one of read, run'],
])('blames the type of %j only if the type is wrong', (value, rule, message) => {
  expect(() => check.argument('it', value, rule)).toThrow(new Error(message))
})
