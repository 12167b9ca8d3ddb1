import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { renderKey } from '@cluster/pki'
import { createModelKv } from '@cluster/testing'
import { decodeBackup, foundCluster } from '@cluster/trust'
import { expect, it } from 'vitest'
import {
  backupText,
  createTestCluster,
  dayMs,
  prefix,
  sourceOf,
  type TestMachine,
  tokenOf,
  until,
} from './test-cluster.ts'

const backupsOf = ({ directory }: TestMachine): readonly string[] =>
  existsSync(join(directory, 'backups'))
    ? readdirSync(join(directory, 'backups')).filter((name) => name.endsWith('.backup'))
    : []

it('a backup has the store and the CA, and shows neither without its key', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  // The CA's loop records the founder, with its address, one pass after the founder has reported its certificate.
  await until(async () => (await cluster.kv.range('/')).entries.some(({ key }) => key.endsWith('/issued/m1')))
  const [file, { backupKey, signer }] = [await backupText(first.member), await first.authority.keyring()]
  const { store, keyring, members } = await decodeBackup(sourceOf(file), `# a comment\n${backupKey}\n`, 1)
  expect([await Readable.from(store.parts).map(String).toArray(), store.index, members]).toEqual([
    ['first', 'second'],
    7,
    [{ machine: 'm1', hostName: 'host-m1', address: '10.0.0.1' }],
  ])
  expect(renderKey(keyring.signer.key)).toBe(renderKey(signer.key))
  expect(Buffer.from(file.split('\n').slice(1).join(''), 'base64').toString('latin1')).toMatch(
    /^age-encryption.org\/v1\n-> X25519/,
  )
})

it('a wrong key, a damaged file and a newer format each have their own message, which repeats no key', async () => {
  const first = await createTestCluster().found()
  const [file, { backupKey }] = [await backupText(first.member), await first.authority.keyring()]
  const allKeys = await first.authority.replaceBackupKey()
  await decodeBackup(sourceOf(file), allKeys, 1, { allowsOldKey: true })
  const [nextKey = ''] = allKeys.split('\n')
  const at = file.length - 100
  for (const [text, key, storeVersionMax, message] of [
    [file, nextKey, 1, 'the backup was encrypted for another key'],
    [await backupText(first.member), backupKey, 1, 'the backup was encrypted for another key'],
    [file, backupKey.slice(0, -3), 1, /^this is not a backup key: [a-z ]+AGE-SECRET-KEY-1$/],
    [file, '', 1, 'this is not a backup key'],
    [file.slice(0, at), backupKey, 1, 'damaged or incomplete'],
    [`${file.slice(0, at)}${file[at] === 'A' ? 'B' : 'A'}${file.slice(at + 1)}`, backupKey, 1, 'damaged or incomplete'],
    ['[Service]\n', backupKey, 1, 'not a backup of a cluster'],
    [file, backupKey, 0, 'made by version 1.0.0, in a newer format'],
  ] as const)
    await expect(decodeBackup(sourceOf(text), key, storeVersionMax)).rejects.toThrow(message)
})

it('a member makes one backup each night and keeps the last five, also across a wrong clock', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  for (const [at, days] of [0, 1, 400, -398, 1, 1, 1].entries()) {
    cluster.time.nowMs += days * dayMs
    await until(
      () =>
        backupsOf(first)
          .at(-1)
          ?.startsWith(`cluster-00000${at + 1}`) && backupsOf(first).length <= 5,
    )
  }
  expect(backupsOf(first).map((name) => name.slice(13, 25))).toEqual([
    '3-2031-02-06',
    '4-2030-01-04',
    '5-2030-01-05',
    '6-2030-01-06',
    '7-2030-01-07',
  ])
})

it('a backup that fails is reported until it works again, and so is one that is too old', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const backup = async () => (await cluster.status(first)).certificates[0]?.backup
  await until(async () => (await backup())?.isOverdue === false)
  const folder = join(first.directory, 'backups')
  await first.stop()
  cluster.time.nowMs += 2 * dayMs
  expect(await backup()).toMatchObject({ isOverdue: true })
  rmSync(folder, { recursive: true })
  writeFileSync(folder, '')
  await first.start()
  await until(async () => (await backup())?.error?.includes('ENOTDIR'))
  rmSync(folder)
  await until(async () => (await backup())?.isOverdue === false && (await backup())?.error === undefined)
})

it('a restore revokes the former members and their tokens, and keeps agents and earlier revocations', async () => {
  const old = createTestCluster()
  const first = await old.found()
  const second = await old.add('m2', 'member', first.member)
  const [agent, stolen] = [await old.add('a', 'agent', first.member), await old.add('b', 'agent', first.member)]
  await stolen.stop()
  await first.authority.revoke('b', 'nothing')
  await old.settle(first)
  const token = await tokenOf(first)
  const backup = await decodeBackup(
    sourceOf(await backupText(first.member)),
    (await first.authority.keyring()).backupKey,
    1,
  )
  const kv = createModelKv()
  for (const { key, value } of (await old.kv.range('/')).entries) await kv.put(key, value)

  const cluster = createTestCluster(kv)
  const restored = cluster.machine('m1')
  await foundCluster(restored.files, { machine: 'm1', address: '10.9.0.1', nowMs: cluster.time.nowMs }, backup)
  const member = await restored.start()
  await cluster.settle(restored)
  expect(await Promise.all([first, second, stolen, agent].map(restored.refusalsOf))).toEqual([
    ['revoked'],
    ['revoked'],
    ['revoked'],
    [],
  ])
  expect([await agent.refusalsOf(restored), cluster.removed]).toEqual([[], ['m1 identity', 'm2 identity']])
  await expect(cluster.machine('c').join(member, token.secret)).rejects.toThrow('was cancelled')
  expect(await cluster.machine('new').join(member, (await tokenOf(member, { replaces: ['m2'] })).secret)).toMatchObject(
    { machine: 'm2' },
  )
})

it('each new backup key is followed by all earlier ones', async () => {
  const { authority, member } = await createTestCluster().found()
  const oldest = await backupText(member)
  const second = await authority.replaceBackupKey()
  const middle = await backupText(member)
  const third = await authority.replaceBackupKey()
  await decodeBackup(sourceOf(await backupText(member)), third, 1)
  for (const file of [oldest, middle])
    await expect(decodeBackup(sourceOf(file), third, 1)).rejects.toMatchObject({ code: 'trust/old-backup-key' })
  expect(third.split('\n').slice(1)).toEqual(second.split('\n'))
  await expect(decodeBackup(sourceOf(oldest), third, 1, { allowsOldKey: true })).resolves.toMatchObject({
    store: { index: 7 },
  })
})

it('a backup names every member with its address, and no agent', async () => {
  const cluster = createTestCluster()
  const { authority, member } = await cluster.found()
  for (const role of ['member', 'agent'] as const)
    await cluster.machine(role).join(member, (await tokenOf(member, { role })).secret)
  const { members } = await decodeBackup(sourceOf(await backupText(member)), (await authority.keyring()).backupKey, 1)
  expect(members.slice(1)).toEqual([{ machine: 'member', hostName: 'host-member', address: '10.0.0.2' }])
})

it('a backup and the status have the new host name of a renamed member', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const { authority, member } = first
  const renamed = await cluster.add('m2', 'member', member)
  await renamed.stop()
  const key = `${prefix}/machines/m2`
  await cluster.kv.put(key, (await cluster.kv.get(key))?.value.replace(' host-m2', ' db2') ?? '')
  await until(async () => (await cluster.status(first)).certificates[1]?.hostName === 'db2')
  const { members } = await decodeBackup(sourceOf(await backupText(member)), (await authority.keyring()).backupKey, 1)
  expect(members[1]).toMatchObject({ machine: 'm2', hostName: 'db2' })
})

it('only its owner can read the backups of a member', async () => {
  const path = await (await createTestCluster().found()).member.saveBackup()
  expect(statSync(path).mode & 0o777).toBe(0o600)
  expect(statSync(dirname(path)).mode & 0o777).toBe(0o700)
})

it('a member that has never made a backup, or lacks the CA, is reported once it is no longer new', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  await cluster.machine('m2').join(first.member, (await tokenOf(first, { role: 'member' })).secret)
  const status = async () => (await cluster.status(first)).certificates[1]
  expect(await status()).toMatchObject({ backup: undefined, hasCaKey: undefined })
  cluster.time.nowMs += 120_000
  expect(await status()).toMatchObject({ backup: { isOverdue: true }, hasCaKey: false })
})

it('a restored member knows the revocations before it starts, and revokes nothing at its second start', async () => {
  const cluster = createTestCluster()
  const first = await cluster.found()
  const stolen = cluster.machine('a')
  await stolen.join(first.member, (await tokenOf(first)).secret)
  await first.authority.revoke('a', 'nothing')
  const backup = await decodeBackup(
    sourceOf(await backupText(first.member)),
    (await first.authority.keyring()).backupKey,
    1,
  )
  await first.stop()
  await foundCluster(first.files, { machine: 'm1', address: '10.9.0.1', nowMs: cluster.time.nowMs }, backup)
  expect(await first.refusalsOf(stolen)).toEqual(['revoked'])
  const member = await first.start({ isMember: false })
  await cluster.machine('m2').join(member, (await tokenOf(member, { role: 'member' })).secret)
  await first.stop()
  await first.start()
  expect((await cluster.status(first)).certificates.map(({ machineId }) => machineId)).toEqual(['m1', 'm2'])
})
