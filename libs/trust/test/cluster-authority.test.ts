import { copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { check, createCsr, createKey, joinPem, type RevocationList, readCertificateRole } from '@cluster/pki'
import {
  applyTrustUpdate,
  type ClusterAuthority,
  type ParsedMachineCredentials,
  readJoinToken,
  type TrustUpdate,
} from '@cluster/trust'
import { createClusterAuthority, openClusterAuthority } from '@cluster/trust/files'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const dayMs = 86_400_000
const now = new Date('2030-01-01T00:00:00Z')
const after = (days: number): Date => new Date(now.getTime() + days * dayMs)
const url = 'https://10.0.0.11:2381'

let folder = ''
let authority: ClusterAuthority
beforeAll(async () => {
  folder = join(await mkdtemp(join(tmpdir(), 'authority-')), 'authority')
  authority = await createClusterAuthority(folder)
})
afterAll(() => rm(join(folder, '..'), { recursive: true }))

const tokenAt = (date = now): string => authority.createToken(url, dayMs, date)
const secretFor = async (machine: string, date = now): Promise<string> =>
  readJoinToken(authority.createToken(url, dayMs, date, 'agent', await authority.bindingOf(machine))).secret
async function requestOf(machine: string) {
  const key = await createKey()
  return { machine, request: (await createCsr({ subject: 'whatever', key, names: ['bank.example'] })).pem }
}
const join1 = (asked: { machine: string; request: string }, secret = readJoinToken(tokenAt()).secret, date = now) =>
  authority.admit({ ...asked, secret, names: ['10.0.0.12'], lifetimeMs: 30 * dayMs, now: date })

describe('a cluster authority', () => {
  it('is made once', async () => {
    await expect(createClusterAuthority(folder)).rejects.toMatchObject({ code: 'pki/exists' })
  })

  it('gives a machine with a token a certificate for itself, and for no name that it asks for', async () => {
    const made = await join1(await requestOf('m1'))
    expect(readCertificateRole(made)).toEqual({ role: 'agent', holder: 'm1' })
    expect(made.extensions.subjectAltName.map(({ value }) => value)).toEqual(['10.0.0.12', 'cluster:agent:m1'])
    const options = {
      authorities: [authority.certificate],
      now,
      revocationLists: await authority.revocationLists([], now),
    }
    expect(check(made, { ...options, purpose: 'client' })).toEqual([])
    expect(check(made, { ...options, purpose: 'server', name: '10.0.0.12' })).toMatchObject([{ kind: 'wrong-purpose' }])
  })

  it('gives the certificate of a member for a token that was made for one', async () => {
    const { secret, role } = readJoinToken(authority.createToken(url, dayMs, now, 'member'))
    const made = await join1(await requestOf('keeper'), secret)
    expect([role, readCertificateRole(made)]).toEqual(['member', { role: 'member', holder: 'keeper' }])
    expect(check(made, { authorities: [authority.certificate], now, purpose: 'server', name: '10.0.0.12' })).toEqual([])
    await expect(join1(await requestOf('late'), secret, after(2))).rejects.toThrow('the token has expired')
  })

  it("its token contains the URL and the CA's fingerprint, and is accepted by another process on the same directory", async () => {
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

  it('refuses another key for the ID of a live machine, but accepts the same key again', async () => {
    const asked = await requestOf('m4')
    await join1(asked)
    await expect(join1(asked)).resolves.toBeDefined()
    await expect(join1(await requestOf('m4'))).rejects.toThrow('there is a machine m4 with another key')
    await expect(join1(await requestOf('m4'), await secretFor('m4'))).rejects.toThrow('with another key')
  })

  it('gives a free ID to one of two keys that ask at the same moment', async () => {
    const both = [await requestOf('twin'), await requestOf('twin')]
    const outcomes = await Promise.allSettled(both.map((asked) => join1(asked)))
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
  })

  it('renews for the same key, and forgets what has expired since', async () => {
    const first = await join1(await requestOf('m5'))
    const second = await authority.renew(first, 30 * dayMs, after(20))
    expect([readCertificateRole(second), second.notAfter]).toEqual([readCertificateRole(first), after(50)])
    await authority.renew(second, 30 * dayMs, after(40))
    const latest = (await authority.machines()).find(({ machine }) => machine === 'm5')
    expect(latest).toMatchObject({ isRenewal: true, certificate: { notAfter: after(70) } })
    expect(await readdir(join(folder, 'issued'))).not.toContain(`${first.serial}.crt`)
  })

  it('revokes all certificates of a machine, including one that is renewed concurrently', async () => {
    const asked = await requestOf('m6')
    const first = await join1(asked)
    expect([await authority.revoke('m6'), await authority.revoke('m6'), await authority.revoke('m7')]).toEqual([
      1, 0, 0,
    ])
    const list = await listOf(authority, [], now)
    const second = await authority.renew(first, 30 * dayMs, after(1))
    const next = await listOf(authority, [list], after(1))
    expect([[...list.revoked.keys()], [...next.revoked.keys()].sort()]).toEqual([
      [first.serial],
      [first.serial, second.serial].sort(),
    ])
    expect(next.number > list.number).toBe(true)
    expect(await listOf(authority, [next], after(60))).toBe(next)
    expect((await authority.machines()).some(({ machine }) => machine === 'm6')).toBe(false)
    await expect(join1(asked)).rejects.toThrow('the key of machine m6 was shut out')
    await expect(join1(await requestOf('m6'), await secretFor('m6'))).resolves.toBeDefined()
  })

  it('a CA that is restored from a backup imports later certificates and keeps revocations', async () => {
    const copy = join(folder, '../copy')
    await mkdir(copy)
    for (const file of ['ca.crt', 'ca.key']) await copyFile(join(folder, file), join(copy, file))
    const restored = await openClusterAuthority(copy)
    const [lost, kept] = [await join1(await requestOf('m8')), await join1(await requestOf('m9'))]
    await authority.revoke('m8')
    const list = await listOf(authority, [], now)
    const stranger = await createClusterAuthority(join(folder, '../stranger'))
    const { secret } = readJoinToken(stranger.createToken(url, dayMs, now))
    const foreign = await stranger.admit({ ...(await requestOf('m9')), secret, names: [], lifetimeMs: dayMs, now })
    for (const pem of [kept.pem, kept.pem, foreign.pem, lost.pem, 'x'])
      await restored.importReports(new Map([['m9', pem]]))
    expect((await restored.machines()).map(({ certificate }) => certificate.serial)).toEqual([kept.serial])
    await restored.revoke('m9')
    await restored.importReports(new Map([['m8', lost.pem]]))
    // Its clock is behind.
    const next = await listOf(restored, [list], after(-1))
    expect(next.number > list.number).toBe(true)
    expect([...next.revoked.keys()]).toEqual(expect.arrayContaining([lost.serial, kept.serial]))
    expect(await restored.machines()).toEqual([])
  })

  it.each([
    ['revoked', now],
    ['expired', after(40)],
  ])('gives the ID of a machine that is %s only for a token that names it, and once', async (machine, date) => {
    const neighbour = await requestOf(`beside-${machine}`)
    for (const asked of [await requestOf(machine), neighbour]) await join1(asked)
    if (machine === 'revoked') await authority.revoke(machine)
    const [replacement, secret] = [await requestOf(machine), await secretFor(machine, date)]
    await expect(join1(replacement, readJoinToken(tokenAt(date)).secret, date)).rejects.toMatchObject({
      message: `the ID ${machine} belongs to a machine that was revoked or has expired`,
      hint: expect.stringContaining(`token create --replace ${machine}`),
    })
    for (const other of [neighbour, await requestOf('unknown')])
      await expect(join1(other, secret, date)).rejects.toThrow('the token is for another machine')
    await expect(join1(replacement, secret, after(50))).rejects.toThrow('the token has expired')
    // The first answer may get lost.
    for (const _ of [1, 2]) expect(readCertificateRole(await join1(replacement, secret, date))?.holder).toBe(machine)
    await authority.revoke(machine)
    await expect(join1(await requestOf(machine), secret, date)).rejects.toThrow('or has been used')
  })
})

describe('a rotation', () => {
  async function clusterIn(name: string) {
    const place = join(folder, '..', name)
    const issuer = await createClusterAuthority(place)
    const { secret } = readJoinToken(issuer.createToken(url, dayMs, now))
    const admit = async (machine: string): Promise<ParsedMachineCredentials> => ({
      certificate: await issuer.admit({ ...(await requestOf(machine)), secret, names: [], lifetimeMs: dayMs, now }),
      authorities: [issuer.certificate],
      revocationLists: await issuer.revocationLists([], now),
    })
    const update = async () => ({
      trustBundle: issuer.trustBundle(),
      revocationLists: joinPem(await issuer.revocationLists([], now)),
    })
    const pending = async ({ certificate, authorities }: ParsedMachineCredentials, date = now) =>
      issuer.recordPendingMachines(
        await issuer.importReports(new Map([['m1', joinPem([certificate, ...authorities])]])),
        date,
      )
    return { place, issuer, admit, update, pending }
  }

  it('completes twice, and no replayed update rolls it back', async () => {
    const { place, issuer, admit, update, pending } = await clusterIn('twice')
    let held = await admit('m1')
    const said: TrustUpdate[] = [{ certificate: held.certificate.pem }]
    const hear = (next: TrustUpdate): void => {
      held = applyTrustUpdate(held, next, now)
      for (const old of said) expect(textOf(applyTrustUpdate(held, old, now))).toBe(textOf(held))
      said.push(next)
    }
    for (const generation of [2, 3]) {
      const commandLine = await openClusterAuthority(place)
      await commandLine.beginRotation()
      await issuer.beginRotation()
      expect(await pending(held)).toEqual(['m1'])
      expect(await commandLine.rotation()).toEqual({ step: 'prepare', pending: ['m1'] })
      hear(await update())
      expect([await pending(held), issuer.needsRenewal(held.certificate, dayMs, now)]).toEqual([[], false])
      await issuer.advanceRotation()
      expect([await pending(held), issuer.needsRenewal(held.certificate, dayMs, now)]).toEqual([['m1'], true])
      // It ends before the old one, and is newer all the same.
      hear({ certificate: (await issuer.renew(held.certificate, dayMs - generation * 1000, now)).pem })
      expect(await pending(held)).toEqual([])
      await issuer.advanceRotation()
      hear(await update())
      expect([await commandLine.rotation(), joinPem(held.authorities)]).toEqual([undefined, issuer.certificate.pem])
      expect(check(held.certificate, { ...held, purpose: 'client', now })).toEqual([])
      expect((await readdir(place)).filter((name) => name.endsWith('.key'))).toEqual([`ca-${generation}.key`])
    }
    await expect(admit('m2')).rejects.toThrow('the token is not of this cluster')
    await expect(createClusterAuthority(place)).rejects.toMatchObject({ code: 'pki/exists' })
  })

  it('waits for a silent machine until that is revoked or has expired', async () => {
    const { issuer, admit, update, pending } = await clusterIn('silent')
    const [first] = [await admit('m1'), await admit('m2')]
    await issuer.beginRotation()
    const held = applyTrustUpdate(first, await update(), now)
    expect([await pending(held), await pending(held, after(2))]).toEqual([['m2'], []])
    await issuer.revoke('m2')
    expect(await pending(held)).toEqual([])
  })

  it('is ignored if it comes from another CA, is incomplete, or would lock the machine out', async () => {
    const [ours, theirs] = [await clusterIn('ours'), await clusterIn('theirs')]
    const held = await ours.admit('m1')
    for (const { issuer } of [ours, theirs]) await issuer.beginRotation()
    const [real, strange] = [await ours.update(), await theirs.update()]
    const revocationLists = real.revocationLists + strange.revocationLists
    for (const update of [
      strange,
      { trustBundle: real.trustBundle + theirs.issuer.certificate.pem, revocationLists },
      { trustBundle: real.trustBundle },
      { certificate: (await ours.issuer.renew((await ours.admit('m2')).certificate, 2 * dayMs, now)).pem },
      { certificate: 'x', trustBundle: 'x\nx', revocationLists: 'x' },
    ])
      expect(textOf(applyTrustUpdate(held, update, now))).toBe(textOf(held))
    const prepared = applyTrustUpdate(held, real, now)
    await ours.issuer.advanceRotation()
    await ours.issuer.advanceRotation()
    expect(applyTrustUpdate(prepared, await ours.update(), now).authorities).toHaveLength(2)
  })
})

const textOf = ({ certificate, authorities, revocationLists }: ParsedMachineCredentials): string =>
  joinPem([certificate, ...authorities, ...revocationLists])

async function listOf(from: ClusterAuthority, before: readonly RevocationList[], date: Date): Promise<RevocationList> {
  const [list] = await from.revocationLists(before, date)
  return list ?? expect.unreachable()
}

/** A token whose fingerprint is too short. */
function tokenAtNothing(): string {
  return `${url}#${'a'.repeat(63)}.1.${'a'.repeat(43)}`
}
