/** What the arguments of the public functions must be. */
import { KeyObject } from 'node:crypto'
import { type ArgumentRule, createArgumentChecker, argumentRules as is } from '@cluster/prelude'
import { isAttributeType } from './distinguished-name.ts'
import { PkiError } from './errors.ts'
import { profiles } from './profile.ts'

export const validate = createArgumentChecker((message) => new PkiError('pki/invalid-argument', message))

const subject: ArgumentRule = {
  expected: "a common name, or pairs such as [['O', 'example'], ['CN', 'web']]",
  test: (value) =>
    typeof value === 'string' ||
    (Array.isArray(value) &&
      value.every((pair) => Array.isArray(pair) && isAttributeType(pair[0]) && typeof pair[1] === 'string')),
  diagnose: (value) => (Array.isArray(value) ? 'has an invalid pair' : undefined),
}
const key: ArgumentRule = {
  expected: 'the result of createKey or readKey',
  test: (value) => value instanceof KeyObject,
}
const privateKey: ArgumentRule = {
  expected: 'a private key, from createKey or readKey',
  test: (value) => value instanceof KeyObject && value.type === 'private',
  diagnose: (value) => (value instanceof KeyObject ? `is a ${value.type} key` : undefined),
}
const date = is.optional({ expected: 'a valid Date', test: (value) => value instanceof Date && !Number.isNaN(+value) })
const lifetimeMs = is.optional({
  expected: 'milliseconds, up to 1,000 years',
  test: (value) => typeof value === 'number' && Math.abs(value) <= 3.2e13,
})
const certificate = is.having('the result of readCertificate or issueCertificate', 'pem', 'serial', 'extensions')
const data = is.either({ ...is.string, expected: 'PEM' }, is.bytes)

export const rules = {
  subject,
  key,
  privateKey,
  date,
  lifetimeMs,
  certificate,
  data,
  validity: { lifetimeMs, now: date, notBefore: date },
  names: is.arrayOf(is.string),
  passphrase: is.optional(is.either(is.string, is.bytes)),
  role: is.optional({
    ...is.string,
    expected: 'a name of 1 to 200 printable ASCII characters',
    test: (value) => typeof value === 'string' && /^[ -~]{1,200}$/.test(value),
  }),
  profile: is.either(is.oneOf(Object.keys(profiles)), is.having('{ purposes, lifetimeMs }', 'purposes', 'lifetimeMs')),
  authority: is.having('the result of createAuthority or readAuthority', 'certificate', 'key', 'chain'),
  revocationLists: is.optional(is.arrayOf(is.having('the result of createRevocationList', 'pem', 'revoked'))),
}
