import { copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type ClusterAuthority,
  check,
  createClusterAuthority,
  createKey,
  createRequest,
  openClusterAuthority,
  readJoinToken,
  roleOf,
} from '../src/index.ts'
import { dayMs } from '../src/profile.ts'

const now = new Date('2030-01-01T00:00:00Z')
const after = (days: number): Date => new Date(now.getTime() + days * dayMs)
const url = 'https://10.0.0.11:2381'

let folder = ''
let authority: ClusterAuthority
beforeAll(async () => {
  folder = join(await mkdtemp(join(tmpdir(), 'authority-')), 'authority')
  authority = await createClusterAuthority(folder, 'cluster one')
})
afterAll(() => rm(join(folder, '..'), { recursive: true }))

const tokenAt = (date = now): string => authority.createToken(url, dayMs, date)
async function requestOf(machine: string) {
  const key = await createKey()
  return { machine, request: createRequest({ subject: 'whatever', key, names: ['bank.example'] }).pem }
}
const join1 = (asked: { machine: string; request: string }, secret = readJoinToken(tokenAt()).secret, date = now) =>
  authority.admit({ ...asked, secret, names: ['10.0.0.12'], lifetimeMs: 30 * dayMs, now: date })

describe('a cluster authority', () => {
  it('is made once', async () => {
    await expect(createClusterAuthority(folder, 'cluster two')).rejects.toMatchObject({ code: 'pki/exists' })
  })

  it('gives a machine with a token a certificate for itself, and for no name that it asks for', async () => {
    const made = await join1(await requestOf('m1'))
    expect(roleOf(made)).toEqual({ role: 'agent', holder: 'm1' })
    expect(made.extensions.names.map(({ value }) => value)).toEqual(['10.0.0.12', 'cluster:agent:m1'])
    const options = {
      authorities: [authority.certificate],
      now,
      revocationLists: [await authority.revocationList(undefined, now)],
    }
    expect(check(made, { ...options, purpose: 'client' })).toEqual([])
    expect(check(made, { ...options, purpose: 'server', name: '10.0.0.12' })).toMatchObject([{ kind: 'wrong-purpose' }])
  })

  it('gives the certificate of a member for a token that was made for one', async () => {
    const { secret, role } = readJoinToken(authority.createToken(url, dayMs, now, 'member'))
    const made = await join1(await requestOf('keeper'), secret)
    expect([role, roleOf(made)]).toEqual(['member', { role: 'member', holder: 'keeper' }])
    expect(check(made, { authorities: [authority.certificate], now, purpose: 'server', name: '10.0.0.12' })).toEqual([])
    await expect(join1(await requestOf('late'), secret, after(2))).rejects.toThrow('the token has expired')
  })

  it('its token names the place and the fingerprint, and another process with the folder knows it', async () => {
    const { secret, ...rest } = readJoinToken(` ${tokenAt()}\n`)
    expect(rest).toEqual({ url, fingerprint: authority.certificate.fingerprint, role: 'agent' })
    const again = await openClusterAuthority(folder)
    const asked = await requestOf('m2')
    await expect(again.admit({ ...asked, secret, names: [], lifetimeMs: dayMs, now })).resolves.toHaveProperty(
      'notAfter',
      after(1),
    )
  })

  it.each([
    ['of another time', (secret: string) => secret.replace(/^\d/, '9'), 'the token is not of this cluster'],
    ['changed into one for a member', (secret: string) => `store-${secret}`, 'the token is not of this cluster'],
    ['cut off', (secret: string) => secret.slice(0, -4), 'the token is not of this cluster'],
    ['without a proof', (secret: string) => secret.replace(/\..*/, ''), 'the token is not of this cluster'],
    ['empty', () => '', 'the token is not of this cluster'],
    ['expired', () => readJoinToken(tokenAt(after(-2))).secret, 'the token has expired'],
  ])('refuses a token that is %s', async (_, change, message) => {
    const secret = change(readJoinToken(tokenAt()).secret)
    await expect(join1(await requestOf('m3'), secret)).rejects.toMatchObject({ code: 'pki/not-allowed', message })
  })

  it.each(['', 'x', 'http://a#b.1.c', tokenAtNothing()])('%j is no token', (text) => {
    expect(() => readJoinToken(text)).toThrow('this is no token')
  })

  it('lets nobody take the place of a machine that is there, but the same key asks again', async () => {
    const asked = await requestOf('m4')
    await join1(asked)
    await expect(join1(asked)).resolves.toBeDefined()
    await expect(join1(await requestOf('m4'))).rejects.toThrow('there is a machine m4 with another key')
    await expect(
      join1(await requestOf('m4'), readJoinToken(tokenAt(after(40))).secret, after(40)),
    ).resolves.toBeDefined()
  })

  it('renews for the same key, and forgets what has expired since', async () => {
    const first = await join1(await requestOf('m5'))
    const second = await authority.renew(first, 30 * dayMs, after(20))
    expect([roleOf(second), second.notAfter]).toEqual([roleOf(first), after(50)])
    await authority.renew(second, 30 * dayMs, after(40))
    const latest = (await authority.machines()).find(({ machine }) => machine === 'm5')
    expect(latest).toMatchObject({ isRenewal: true, certificate: { notAfter: after(70) } })
    expect(await readdir(join(folder, 'issued'))).not.toContain(`${first.serial}.crt`)
  })

  it('shuts out a machine with all its certificates, also one that was renewed at that moment', async () => {
    const asked = await requestOf('m6')
    const first = await join1(asked)
    expect([await authority.revoke('m6'), await authority.revoke('m6'), await authority.revoke('m7')]).toEqual([
      1, 0, 0,
    ])
    const list = await authority.revocationList(undefined, now)
    const second = await authority.renew(first, 30 * dayMs, after(1))
    const next = await authority.revocationList(list, after(1))
    expect([[...list.revoked.keys()], [...next.revoked.keys()].sort()]).toEqual([
      [first.serial],
      [first.serial, second.serial].sort(),
    ])
    expect(next.number > list.number).toBe(true)
    expect(await authority.revocationList(next, after(60))).toBe(next)
    expect((await authority.machines()).some(({ machine }) => machine === 'm6')).toBe(false)
    await expect(join1(asked)).rejects.toThrow('the key of machine m6 was shut out')
    await expect(join1(await requestOf('m6'))).resolves.toBeDefined()
  })

  it('an old copy learns what was issued since, and lets nobody in again', async () => {
    const copy = join(folder, '../copy')
    await mkdir(copy)
    for (const file of ['ca.crt', 'ca.key']) await copyFile(join(folder, file), join(copy, file))
    const restored = await openClusterAuthority(copy)
    const [lost, kept] = [await join1(await requestOf('m8')), await join1(await requestOf('m9'))]
    await authority.revoke('m8')
    const list = await authority.revocationList(undefined, now)
    const stranger = await createClusterAuthority(join(folder, '../stranger'), 'cluster one')
    const { secret } = readJoinToken(stranger.createToken(url, dayMs, now))
    const foreign = await stranger.admit({ ...(await requestOf('m9')), secret, names: [], lifetimeMs: dayMs, now })
    for (const one of [kept, kept, foreign]) await restored.learn(one)
    expect((await restored.machines()).map(({ certificate }) => certificate.serial)).toEqual([kept.serial])
    await restored.revoke('m9')
    // Its clock is behind.
    const next = await restored.revocationList(list, after(-1))
    expect(next.number > list.number).toBe(true)
    expect([...next.revoked.keys()]).toEqual(expect.arrayContaining([lost.serial, kept.serial]))
  })
})

/** A token whose fingerprint is too short. */
function tokenAtNothing(): string {
  return `${url}#${'a'.repeat(63)}.1.${'a'.repeat(43)}`
}
