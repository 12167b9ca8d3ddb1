/** The rules of admission, on plain records. admission.test.ts runs them with a CA and a store. */
import { describe, expect, it } from 'vitest'
import { type Applicant, checkAddressScope, checkIdIsFree, useToken, verifyToken } from '../src/admission.ts'
import { emptyRecord, withoutKey } from '../src/ledger.ts'
import type { MachineRecord, TokenRecord } from '../src/records.ts'
import { generateJoinToken } from '../src/token.ts'

const token: TokenRecord = { hash: '', role: 'agent', expiresAtMs: 1000, usesMax: 2, uses: [], replaces: [] }
const replacing = (...ids: readonly string[]): TokenRecord => ({
  ...token,
  replaces: ids.map((machine) => ({ machine, hostName: `host-${machine}` })),
})
const valid: MachineRecord = {
  ...emptyRecord,
  current: {
    role: 'agent',
    address: '10.0.0.2',
    joinedAtMs: 0,
    keyId: 'old',
    certificate: '',
    issued: [{ serial: '1', ca: '', notAfterMs: 1000 }],
    renewAtMs: 0,
    lifetimeMs: 1000,
  },
}
const revoked = withoutKey(valid)

/** By default a new key asks for the ID `a`, which has `record`. */
const join = (used: TokenRecord, applicant: Partial<Applicant>, record?: MachineRecord, nowMs = 0) =>
  useToken(used, { machine: 'a', keyId: 'new', ...applicant }, new Map(record && [['a', record]]), nowMs)

it('a token is valid only with its own secret, and until its expiry', () => {
  const { hash, text } = generateJoinToken('', [], 'agent')
  const secret = text.replace('#.', '')
  const stored = { ...token, hash }
  expect(verifyToken(stored, secret, 1000)).toBe(stored)
  expect(() => verifyToken(stored, secret, 1001)).toThrow('has expired')
  expect(() => verifyToken(stored, `store-${secret}`, 0)).toThrow('not of this cluster')
  expect(() => verifyToken(undefined, secret, 0)).toThrow('was cancelled')
})

it('a token that is used up still answers the keys that used it, each with its first ID', () => {
  const usedUp = join(join(token, { keyId: 'old' }).token, { machine: 'b' }, valid).token
  expect(join(usedUp, { machine: 'c', keyId: 'old' }, valid)).toEqual({ machine: 'a', token: usedUp })
  expect(() => join(usedUp, { machine: 'c', keyId: 'third' })).toThrow('has been used 2 times')
})

describe.each(['agent', 'member'] as const)('a token for the role %s', (role) => {
  const recordOf = (held: typeof role): MachineRecord => ({
    ...valid,
    current: valid.current && { ...valid.current, role: held },
  })

  it.each([1, 2, 10])('admits exactly %i machines', (usesMax) => {
    let used: TokenRecord = { ...token, role, usesMax }
    for (let at = 0; at < usesMax; at++) used = join(used, { machine: `m${at}`, keyId: `k${at}` }).token
    expect(() => join(used, {})).toThrow('which is its limit')
  })

  it.each(['agent', 'member'] as const)('does not give away the ID of a live, expired or revoked %s', (held) => {
    expect(() => join({ ...replacing('a'), role }, {}, recordOf(held))).toThrow('with another key')
    expect(() => join({ ...token, role }, {}, recordOf(held), 1000)).toThrow('was revoked or has expired')
    expect(() => join({ ...token, role }, {}, withoutKey(recordOf(held)))).toThrow('was revoked or has expired')
  })
})

it('a key does not get a second ID', () =>
  expect(() => join(token, { machine: 'b', keyId: 'old' }, valid)).toThrow('in the cluster already, as a'))

it.each([
  ['for its former ID', token, 'a', 'trust/refused'],
  ['for another ID', token, 'b', 'trust/key-refused'],
  ['as its own successor', replacing('a'), 'a', 'trust/key-refused'],
])('a revoked key is refused %s', (_, used, machine, code) =>
  expect(() => join(used, { machine, keyId: 'old' }, revoked)).toThrow(expect.objectContaining({ code })),
)

describe('a successor', () => {
  it('needs a token that names the ID', () => {
    expect(() => join(token, {}, revoked)).toThrow('was revoked or has expired')
    expect(() => checkIdIsFree({ machine: 'a', keyId: 'new' }, revoked, replacing('b'), 0)).toThrow('was revoked')
    expect(join(replacing('b', 'a'), {}, revoked).machine).toBe('a')
  })

  it('is refused while the certificate of its predecessor is valid', () => {
    expect(() => join(replacing('a'), {}, valid, 999)).toThrow('with another key')
    expect(join(replacing('a'), {}, valid, 1000).machine).toBe('a')
  })

  it('is refused until the keys of its predecessor are removed from the store', () => {
    const unfinished: MachineRecord = { ...revoked, cleanup: { keep: 'identity', address: '10.0.0.2' } }
    expect(() => join(replacing('a'), {}, unfinished)).toThrow('is not finished')
  })

  it.each([
    ['c', 'host-b', 'c'],
    ['x', 'host-b', 'b'],
  ])('with the ID %s and the host name %s becomes %s', (machine, hostName, expected) =>
    expect(join(replacing('a', 'b', 'c'), { machine, hostName }).machine).toBe(expected),
  )

  it('is refused if its host name fits none of several vacant places, or more than one', () => {
    const stranger = { machine: 'x', hostName: 'host-x' }
    expect(() => join(replacing('a', 'b'), stranger)).toThrow('replaces: host-a (a), host-b (b)')
    const twins = { ...token, replaces: ['a', 'b'].map((machine) => ({ machine, hostName: 'host-x' })) }
    expect(() => join(twins, stranger)).toThrow('does not tell')
  })

  it('takes the only vacant place under any host name', () => {
    expect(join(replacing('b'), { machine: 'x', hostName: 'host-x' }).machine).toBe('b')
    expect(join(replacing('a', 'b'), { machine: 'x', hostName: 'host-x' }, valid).machine).toBe('b')
  })

  it('does not get an ID that the token has given away', () => {
    const second = join(join(replacing('a', 'b'), {}).token, { keyId: 'second' })
    expect(second.machine).toBe('b')
    expect(() => join(second.token, { keyId: 'third' })).toThrow('which is its limit')
  })
})

it.each(['first', 'second', 'third'])('the %s of the three revoked keys of a machine is refused', (keyId) => {
  const record = { ...revoked, revokedKeyIds: ['first', 'second', 'third'] }
  const records = new Map(Object.entries({ other: valid, a: record }))
  expect(() => useToken(token, { machine: 'b', keyId }, records, 0)).toThrow('the key of machine a was revoked')
})

it.each([
  ['10.0.0.1', ['10.0.0.2']],
  ['m1.example.org', ['10.0.0.2']],
  ['127.0.0.1', ['10.0.0.2', '127.0.0.2']],
  ['localhost', ['10.0.0.2', '127.0.0.2']],
  ['169.254.0.1', ['10.0.0.2', '169.254.0.2']],
])('a member at %s certifies only addresses such as %j', (member, allowed) => {
  for (const address of ['10.0.0.2', '127.0.0.2', '169.254.0.2', 'm2.example.org']) {
    const check = expect(() => checkAddressScope(address, member), address)
    if (allowed.includes(address)) check.not.toThrow()
    else check.toThrow('cannot reach this machine')
  }
})
