import { describe, expect, it } from 'vitest'
import { createAutoAdvancingClock, createStandingClock } from '../../test/test-clocks.ts'
import {
  createPasswordChecker,
  type PasswordChecker,
  type PasswordCheckerOptions,
  type PasswordCheckResult,
  type PasswordHasher,
} from './passwords.ts'

/** A hash is `hash of X`; comparing waits until the test lets it. */
function createSlowHasher() {
  const asked: string[] = []
  const waiting: (() => void)[] = []
  const hasher: PasswordHasher = {
    hash: async (password) => `hash of ${password}`,
    verify: (password, hash) => {
      asked.push(password)
      return new Promise((resolve, reject) => {
        waiting.push(() =>
          password === 'boom' ? reject(new Error('no thread')) : resolve(hash === `hash of ${password}`),
        )
      })
    },
  }
  return {
    hasher,
    asked,
    finish: async () => {
      for (const go of waiting.splice(0)) go()
      await new Promise((resolve) => setImmediate(resolve))
    },
  }
}

type Source = Parameters<PasswordChecker['check']>[3]
const from = (address: string): Source => ({ peer: { kind: 'tcp', address, port: 1 } })

function createCase(options: Partial<PasswordCheckerOptions> = {}) {
  const slow = createSlowHasher()
  const failures: unknown[] = []
  const onFailure = (error: unknown): void => void failures.push(error)
  const checker = createPasswordChecker({
    hasher: slow.hasher,
    digestKey: Uint8Array.of(1, 2, 3),
    ...createAutoAdvancingClock(),
    onFailure,
    ...options,
  })
  const answers: PasswordCheckResult[] = []
  const check = (user: string, password: string, hash = 'hash of pw'): void =>
    checker.check(user, password, hash, from('10.0.0.1'), (finding) => answers.push(finding))
  return { ...slow, checker, check, answers, failures }
}

describe('passwords', () => {
  it('that were right are known at once, without hashing', async () => {
    const { check, answers, asked, finish } = createCase()
    check('bob', 'pw')
    expect(answers).toEqual([])
    await finish()
    check('bob', 'pw')
    expect([answers, asked]).toEqual([['right', 'right'], ['pw']])
  })

  it('that were wrong are hashed each time', async () => {
    const { check, answers, asked, finish } = createCase()
    check('bob', 'no')
    await finish()
    check('bob', 'no')
    await finish()
    expect([answers, asked]).toEqual([
      ['wrong', 'wrong'],
      ['no', 'no'],
    ])
  })

  it('that are being hashed are not hashed again for others who wait', async () => {
    const { check, answers, asked, finish } = createCase()
    check('bob', 'pw')
    check('bob', 'pw')
    check('bob', 'no')
    await finish()
    expect([answers, asked]).toEqual([
      ['right', 'right', 'wrong'],
      ['pw', 'no'],
    ])
  })

  it('are forgotten when the hash changes', async () => {
    const { check, asked, finish } = createCase()
    check('bob', 'pw')
    await finish()
    check('bob', 'pw', 'hash of new')
    await finish()
    check('bob', 'pw', 'hash of new')
    expect(asked).toEqual(['pw', 'pw', 'pw'])
  })

  it('of one user are not those of another', async () => {
    const { check, asked, finish } = createCase()
    check('bob', 'pw')
    await finish()
    check('bo', 'bpw')
    check('ann', 'pw')
    expect(asked).toEqual(['pw', 'bpw', 'pw'])
  })

  it('are cached for a limited number of users', async () => {
    const { check, asked, finish } = createCase({ usersMax: 2 })
    for (const user of ['a', 'b', 'c']) {
      check(user, 'pw')
      await finish()
    }
    for (const user of ['b', 'c', 'a']) check(user, 'pw')
    expect(asked).toHaveLength(4)
  })

  it('are reported as unchecked when the hasher fails, and the error is passed on', async () => {
    const { check, answers, failures, finish } = createCase()
    check('bob', 'boom')
    await finish()
    expect(answers).toEqual(['unchecked'])
    expect(String(failures[0])).toBe('Error: no thread')
  })
})

describe('a flood of wrong passwords', () => {
  it('locks the user out at no other address', async () => {
    const { checker, check, finish } = createCase()
    for (let count = 0; count < 10; count += 1) check('root', `guess ${count}`)
    const found: PasswordCheckResult[] = []
    checker.check('root', 'pw', 'hash of pw', from('10.0.0.2'), (finding) => found.push(finding))
    for (let count = 0; count < 3; count += 1) await finish()
    expect(found).toEqual(['right'])
  })

  it('lets a user in with the next hashes, from the address of the flood and from others', async () => {
    const { checker, finish, asked } = createCase()
    const found: string[] = []
    const ask = (address: string, user: string, password: string, hash?: string): void =>
      checker.check(user, password, hash, from(address), (finding) => found.push(`${user} ${finding}`))
    for (let count = 0; count < 5000; count += 1) ask('10.0.0.1', 'root', `guess ${count}`, 'hash of pw')
    for (let count = 0; count < 5000; count += 1) ask('10.0.0.1', `nobody ${count}`, 'guess')
    ask('10.0.0.1', 'ann', 'pw', 'hash of pw')
    ask('10.0.0.2', 'root', 'pw', 'hash of pw')
    found.length = 0
    while (!found.includes('root right') || !found.includes('ann right')) await finish()
    // Two were with the hasher already, and two of the flood had their turn meanwhile.
    expect(asked.length).toBeLessThanOrEqual(6)
  })

  it('leaves no more than two hashes before that of a new user', async () => {
    const { checker, asked } = createCase()
    for (let count = 0; count < 100; count += 1) {
      checker.check(`user ${count}`, 'guess', 'hash of pw', from(`10.0.0.${count}`), () => undefined)
    }
    expect(asked).toHaveLength(2)
  })

  it("is reported once per refusal, with the client's address", async () => {
    const refusals: string[] = []
    const { checker, finish } = createCase({
      onRefusal: (finding, address) => refusals.push(`${finding} ${address}`),
    })
    for (let count = 0; count < 5; count += 1) {
      checker.check('root', `guess ${count}`, 'hash of pw', from('10.0.0.9'), () => undefined)
    }
    expect(refusals).toEqual(['unchecked 10.0.0.9'])
    for (let count = 0; count < 4; count += 1) await finish()
    expect(refusals.slice(1)).toEqual(Array(4).fill('wrong 10.0.0.9'))
  })
})

describe('a refusal', () => {
  it('comes at the same time whether there is such a user or not, and also beyond the limit', async () => {
    const clock = createStandingClock()
    const { checker, finish, asked } = createCase(clock)
    const refusedAt = (hash: string | undefined): readonly string[] => {
      const found: string[] = []
      for (let count = 0; count < 6; count += 1) {
        const user = hash === undefined ? 'eve' : 'bob'
        checker.check(user, `guess ${count}`, hash, from('10.0.0.1'), (finding) =>
          found.push(`${finding} at ${clock.monotonicMs()}`),
        )
      }
      return found
    }
    const [ofBob, ofEve] = [refusedAt('hash of pw'), refusedAt(undefined)]
    for (let count = 0; count < 2; count += 1) {
      clock.pass(60)
      await finish()
    }
    expect([ofBob, ofEve]).toEqual([[], []])
    clock.pass(180)
    expect(ofEve.toSorted()).toEqual([...Array(2).fill('unchecked at 300'), ...Array(4).fill('wrong at 300')])
    expect(ofBob.toSorted()).toEqual(ofEve.toSorted())
    expect(asked).toHaveLength(4)
  })

  it('comes later on a slow machine, for both', async () => {
    const clock = createStandingClock()
    const { checker, finish } = createCase(clock)
    const found: string[] = []
    const ask = (user: string, hash?: string): void =>
      checker.check(user, 'guess', hash, from('10.0.0.1'), () => found.push(`${user} at ${clock.monotonicMs()}`))
    ask('bob', 'hash of pw')
    clock.pass(350)
    await finish()
    ask('eve')
    clock.pass(350)
    expect(found).toEqual(['bob at 700'])
    clock.pass(350)
    expect(found).toEqual(['bob at 700', 'eve at 1050'])
  })

  it('does not delay a client with the right password', async () => {
    const { checker, finish } = createCase(createStandingClock())
    const found: PasswordCheckResult[] = []
    checker.check('bob', 'pw', 'hash of pw', from('10.0.0.1'), (finding) => found.push(finding))
    await finish()
    expect(found).toEqual(['right'])
  })
})
