import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createAuthority, createKey, issueCertificate, renderKey } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { createModelKv } from '@cluster/testing'
import {
  applyTrustUpdate,
  createTrustManager,
  isTokenForOtherCluster,
  readdressMember,
  type TrustUpdate,
} from '@cluster/trust'
import { expect, it } from 'vitest'
import { withTrustLock } from '../src/trust-lock.ts'
import { createTestCluster, dayMs, prefix, type TestCluster, type TestMachine, tokenOf, until } from './test-cluster.ts'

const serialsOf = (machines: readonly TestMachine[]) => Promise.all(machines.map(({ serial }) => serial()))

async function renewed(machines: readonly TestMachine[], cause: () => unknown): Promise<void> {
  const before = await serialsOf(machines)
  await cause()
  await until(async () => (await serialsOf(machines)).every((serial, at) => serial !== before[at]))
}

const rotated = (machines: readonly TestMachine[], fingerprint: string) =>
  until(async () =>
    (await Promise.all(machines.map(({ held }) => held()))).every(
      ({ authorities }) => authorities.length === 1 && authorities[0]?.fingerprint === fingerprint,
    ),
  )

const dumpOf = async ({ kv }: TestCluster): Promise<string> => JSON.stringify((await kv.range('/')).entries)

it('without the first machine, another member revokes it, admits a new member, renews and rotates', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [second, agent] = [
    await cluster.add('m2', 'member', first.member),
    await cluster.add('a', 'agent', first.member),
  ]
  await first.stop()
  await second.authority.revoke('m1', 'nothing')
  const third = await cluster.add('m3', 'member', second.member)
  await cluster.settle(second)
  expect([await agent.refusalsOf(first), cluster.removed[0]]).toEqual([['revoked'], 'm1 nothing'])
  await renewed([second, third, agent], third.authority.renewAll)
  await rotated([second, third, agent], await third.authority.beginRotation())
  expect([await agent.refusalsOf(third), await third.refusalsOf(agent)]).toEqual([[], []])
})

it("the CA's key is never in clear in the store or in a file, and only current members can decrypt it", async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [second, agent] = [
    await cluster.add('m2', 'member', first.member),
    await cluster.add('a', 'agent', first.member),
  ]
  const { secret } = await tokenOf(first)
  const { signer, backupKey } = await second.authority.keyring()
  const files = [first, second, agent].flatMap(({ directory }) =>
    readdirSync(directory, { withFileTypes: true }).flatMap((one) =>
      one.isFile() ? readFileSync(join(directory, one.name), 'utf8') : [],
    ),
  )
  const everything = [await dumpOf(cluster), ...files].join()
  for (const text of [renderKey(signer.key).split('\n')[2] ?? '', backupKey, secret.slice(-43)])
    expect(everything).not.toContain(text)
  await expect(agent.authority.keyring()).rejects.toMatchObject({ code: 'trust/no-key' })
  expect(existsSync(agent.files.authorityFile)).toBe(false)
  await second.stop()
  await first.authority.revoke('m2', 'nothing')
  await cluster.settle(first)
  await expect(second.authority.keyring()).rejects.toMatchObject({ code: 'trust/no-key' })
})

it('machines that are up are renewed in the last third of the lifetime, and one that is down expires', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [up, down] = [await cluster.add('a', 'agent', first.member), await cluster.add('b', 'agent', first.member)]
  await down.stop()
  await renewed([first, up], () => {
    cluster.time.nowMs += 24 * dayMs
  })
  await cluster.settle(first)
  expect((await cluster.status(up)).certificates.flatMap((one) => (one.isOverdue ? one.machineId : []))).toEqual(['b'])
  await renewed([down], () => down.start({ isMember: false }))
})

it('a revocation covers every certificate of the machine, removes its keys, and names those that have not confirmed it', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [stolen, down] = [await cluster.add('a', 'agent', first.member), await cluster.add('b', 'agent', first.member)]
  const earlier = await stolen.held()
  await renewed([stolen], first.authority.renewAll)
  await Promise.all([stolen.stop(), down.stop()])
  await first.authority.revoke('a', 'nothing')
  await cluster.settle(first)
  expect([await first.refusalsOf(stolen), await first.refusalsOf({ held: async () => earlier })]).toEqual([
    ['revoked'],
    ['revoked'],
  ])
  expect((await cluster.kv.range(prefix)).entries.flatMap(({ key }) => (/[/-]a$/.test(key) ? key : []))).toEqual([
    `${prefix}/issued/a`,
  ])
  const { certificates } = await cluster.status(first)
  expect(certificates.map(({ machineId, hasCurrentCrl }) => [machineId, hasCurrentCrl])).toEqual([
    ['b', false],
    ['m1', true],
  ])
})

it('a machine that was off learns of a revocation from the other members, whatever the revoked one says', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [stolen, agent] = [
    await cluster.add('m2', 'member', first.member),
    await cluster.add('a', 'agent', first.member),
  ]
  const outdated = await cluster.kv.get(`${prefix}/news/revoked`)
  await Promise.all([stolen.stop(), agent.stop()])
  await first.authority.revoke('m2', 'nothing')
  await cluster.settle(first)
  expect(await agent.refusalsOf(stolen)).toEqual([])
  const members = [{ get: async () => outdated }, cluster.kv]
  await (await agent.openManager()).refreshRevocations(members, prefix, new AbortController().signal)
  await until(async () => (await agent.refusalsOf(stolen)).includes('revoked'))
})

it.each([25, 400, -25])('one start of a member with a clock that is %i days off locks nobody out', async (days) => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const agent = await cluster.add('a', 'agent', first.member)
  await first.stop()
  await renewed([first], async () => {
    const { authority } = await first.start({ skewMs: days * dayMs })
    await authority.renewAll()
  })
  await first.stop()
  const { authority } = await first.start()
  expect([await agent.refusalsOf(first), await first.refusalsOf(agent)]).toEqual([[], []])
  await renewed([first, agent], authority.renewAll)
  await until(async () => +(await first.held()).certificate.notAfter === cluster.time.nowMs + 30 * dayMs)
})

it('a member whose certificate has expired renews it without the store, and stays revoked if it was', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const revoked = await cluster.add('m2', 'member', first.member)
  await until(() => existsSync(revoked.files.authorityFile))
  await revoked.stop()
  await first.authority.revoke('m2', 'nothing')
  await cluster.settle(first)
  await first.stop()
  cluster.time.nowMs += 90 * dayMs
  for (const { openManager } of [first, revoked]) await openManager()
  expect([await revoked.refusalsOf(first), await first.refusalsOf(revoked)]).toEqual([[], ['revoked']])
})

it('a member gives itself a certificate for a new address, which the CA then renews', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  await first.stop()
  await readdressMember(first.files, '10.9.0.1', cluster.time.nowMs)
  await renewed([first], () => first.start())
  await cluster.settle(first)
  expect((await first.held()).certificate.extensions.subjectAltName[0]?.value).toBe('10.9.0.1')
  expect((await cluster.status(first)).certificates).toMatchObject([{ address: '10.9.0.1' }])
})

it('an agent is still renewed after a clone of it got a certificate for another address', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [original, clone] = [await cluster.add('a', 'agent', first.member), cluster.machine('a', 'clone')]
  cpSync(original.directory, clone.directory, { recursive: true })
  await renewed([original], () => clone.join(first.member, undefined, '10.9.0.1'))
  await cluster.settle(first)
  expect((await cluster.status(first)).certificates[0]?.address).toBe('10.0.0.2')
})

it('an agent keeps the certificate for a new address that arrives while it installs a renewal', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const agent = await cluster.add('a', 'agent', first.member)
  // The test offers the first certificate again, in a store of its own, as a renewal for the former address.
  const kv = createModelKv()
  await kv.put(`${prefix}/news/certificate-a`, (await agent.held()).certificate.pem)
  await renewed([agent], first.authority.renewAll)
  await agent.stop()
  const stopping = new AbortController()
  const { storage } = agent
  const readdress = async () => {
    if (stopping.signal.aborted) return
    stopping.abort()
    await agent.join(first.member, undefined, '10.9.0.1')
  }
  const manager = await createTrustManager({
    ...agent.managerOptions(),
    storage: {
      ...storage,
      withLock: (work) => readdress().then(() => withTrustLock(agent.files, work)),
      write: (part, pem) => readdress().then(() => storage.write(part, pem)),
    },
  })
  await manager.run({ kv, prefix }, stopping.signal)
  expect((await agent.held()).certificate.extensions.subjectAltName[0]?.value).toBe('10.9.0.1')
  await agent.start({ isMember: false })
  await until(async () => (await cluster.status(first)).certificates[0]?.address === '10.9.0.1')
})

it('a member with an interim certificate takes a token of a CA that it has missed', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  await first.stop()
  const isRefused = () => isTokenForOtherCluster(first.files, { fingerprints: ['0'.repeat(64)] }, cluster.time.nowMs)
  expect(await isRefused()).toBe(true)
  cluster.time.nowMs += 90 * dayMs
  await first.openManager()
  expect(await isRefused()).toBe(false)
})

it('the status shows machines and members without the CA, while no member has it', async () => {
  const earlier = createTestCluster()
  const first = await earlier.found()
  await first.stop()
  const cluster = createTestCluster()
  const withoutKey = cluster.machine('m1')
  cpSync(first.directory, withoutKey.directory, { recursive: true })
  rmSync(withoutKey.files.authorityFile)
  await withoutKey.start()
  await until(async () => (await cluster.status(withoutKey)).certificates[0]?.hasCaKey === false)
})

it('a rotation cancels all tokens, waits for a machine that is off, and lets machines join meanwhile', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const [leaked, down] = [await tokenOf(first), await cluster.add('a', 'agent', first.member)]
  await down.stop()
  const next = await first.authority.beginRotation()
  expect(await first.authority.beginRotation()).toBe(next)
  await expect(cluster.machine('thief').join(first.member, leaked.secret)).rejects.toThrow('was cancelled')
  const late = await cluster.add('b', 'agent', first.member)
  await until(
    async () =>
      (await cluster.status(first)).certificates
        .filter((one) => one.holdsUpRotation)
        .map((one) => one.machineId)
        .join() === 'a',
  )
  await first.authority.revoke('a', 'nothing')
  await rotated([first, late], next)
  expect((await cluster.status(first)).isCaExposed).toBe(false)
})

it('a member that is revoked during a rotation exposes the CA until a later rotation has finished', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const { authority, member } = first
  const isExposed = async () => (await cluster.status(first)).isCaExposed
  for (const id of ['before', 'during'])
    await cluster.machine(id).join(member, (await tokenOf(first, { role: 'member' })).secret)
  await authority.revoke('before', 'nothing')
  const known = await authority.beginRotation()
  await until(async () => (await cluster.status(first)).isRotating)
  await authority.revoke('before', 'identity')
  expect(await isExposed()).toBe(false)
  await authority.revoke('during', 'identity')
  expect(await isExposed()).toBe(true)
  await rotated([first], known)
  await cluster.settle(first)
  // The successor is off, so the next rotation waits.
  await cluster.machine('during', 'successor').join(member, (await tokenOf(first, { replaces: ['during'] })).secret)
  expect(await isExposed()).toBe(true)
  const next = await authority.beginRotation()
  await until(async () => (await cluster.status(first)).isRotating)
  expect(await isExposed()).toBe(true)
  await cluster.machine('during', 'successor').start({ isMember: false })
  await rotated([first], next)
  expect(await isExposed()).toBe(false)
})

it('no replayed, foreign or malformed update rolls a machine back after two rotations', async () => {
  const [cluster, foreign] = [createTestCluster(), createTestCluster()]
  const [first, stranger] = [await cluster.found(), await foreign.found()]
  const updateOf = async ({ kv }: TestCluster, { held }: TestMachine): Promise<TrustUpdate> => ({
    certificate: (await held()).certificate.pem,
    trustBundle: (await kv.get(`${prefix}/news/authorities`))?.value,
    revocationLists: (await kv.get(`${prefix}/news/revoked`))?.value,
  })
  const seen: TrustUpdate[] = [
    { certificate: 'x', trustBundle: 'x\nx', revocationLists: 'x' },
    await updateOf(cluster, first),
  ]
  for (const _ of [1, 2]) {
    const next = await first.authority.beginRotation()
    // Short pauses catch the update from the middle of the rotation.
    await until(async () => (await first.held()).authorities.at(-1)?.fingerprint === next, 2)
    seen.push({ ...(await updateOf(cluster, first)), certificate: undefined })
    await rotated([first], next)
  }
  await rotated([stranger], await stranger.authority.beginRotation())
  seen.push(await updateOf(foreign, stranger))
  const held = await first.held()
  const textOf = ({ certificate, authorities, revocationLists }: typeof held) =>
    joinPem([certificate, ...authorities, ...revocationLists])
  for (const update of seen)
    expect(textOf(applyTrustUpdate(held, update, new Date(cluster.time.nowMs)))).toBe(textOf(held))
})

it("a report with another machine's certificate, a foreign one or too much text adds nothing to the ledger", async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const foreign = await issueCertificate(await createAuthority({ subject: 'x' }), {
    profile: 'member',
    subject: 'b',
    names: ['10.0.0.9'],
    key: await createKey(),
  })
  const own = (await first.held()).certificate.pem
  for (const [id, text] of Object.entries({ a: own, b: foreign.pem, c: own.repeat(1000), d: 'x' }))
    await cluster.kv.put(`${prefix}/machines/${id}`, text)
  await renewed([first], first.authority.renewAll)
  expect((await cluster.status(first)).certificates.map(({ machineId }) => machineId)).toEqual(['m1'])
})

it('a machine without its trust directory is told how to be replaced', () =>
  expect(createTestCluster().machine('m2').openManager()).rejects.toMatchObject({
    hint: expect.stringContaining('fleetctl machine replace'),
  }))

it('a trust directory that was copied from another machine is refused', async () => {
  const cluster = createTestCluster()
  await cluster.found()
  await expect(cluster.machine('m2', 'm1').openManager()).rejects.toMatchObject({
    code: 'trust/not-joined',
    hint: expect.stringMatching(/machine_id = m1 .*token create/),
  })
})

it('the new CA signs nothing while a machine that does not trust it is off', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  for (const id of ['off', 'a', 'b', 'c']) await cluster.machine(id).join(first.member, (await tokenOf(first)).secret)
  const next = await first.authority.beginRotation()
  // Three cleanups take the CA's loop longer than a step of a rotation.
  for (const id of ['a', 'b', 'c']) {
    await first.authority.revoke(id, 'nothing')
    await until(() => cluster.removed.includes(`${id} nothing`))
  }
  expect((await first.authority.keyring()).signer.certificate.fingerprint).not.toBe(next)
})

it("only its owner can read a member's key and its copy of the CA", async () => {
  const { files } = await createTestCluster().found()
  for (const path of [files.keyFile, files.authorityFile]) expect(statSync(path).mode & 0o777, path).toBe(0o600)
})

it('a machine stays listed under its token after a new address and a renewal', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const { id, secret } = await tokenOf(first)
  const agent = cluster.machine('a')
  await agent.join(first.member, secret)
  await agent.join(first.member, undefined, '10.9.0.1')
  await agent.start({ isMember: false })
  await renewed([agent], first.authority.renewAll)
  expect((await cluster.status(first)).certificates[0]).toMatchObject({ machineId: 'a', token: id })
})

it('a member that was off for long renews its own certificate after a rotation too', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  await rotated([first], await first.authority.beginRotation())
  await first.stop()
  cluster.time.nowMs += 90 * dayMs
  await first.openManager()
  expect(await first.refusalsOf(first)).toEqual([])
})

it('a member renews a certificate that expires while it waits for the store', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  await first.stop()
  const manager = await first.openManager()
  cluster.time.nowMs += 90 * dayMs
  await manager.renewUntil(Promise.resolve())
  expect(await first.refusalsOf(first)).toEqual([])
})

it('a machine that the ledger has lost stays revoked when it reports its certificate', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const { certificate } = await cluster.machine('a').join(first.member, (await tokenOf(first)).secret)
  await first.authority.revoke('a', 'nothing')
  await cluster.settle(first)
  await cluster.kv.delete(`${prefix}/issued/a`)
  await cluster.kv.put(`${prefix}/machines/a`, certificate.pem)
  await until(() => cluster.kv.get(`${prefix}/issued/a`))
  expect((await cluster.status(first)).certificates).toMatchObject([{ machineId: 'm1' }])
})
