import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lockDirectory, lockSubdirectory } from '@cluster/fs'
import { assert, seededRandom, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { readMachineCredentials } from './machine-trust.ts'
import {
  createFileCredentialStorage,
  createMachineCsr,
  foundCluster,
  openTrustManager,
  readdressMember,
} from './trust-directory.ts'
import { resolveTrustDirectoryPaths } from './trust-paths.ts'
import { checkTrustDirectory } from './trust-repair.ts'

const nowMs = Date.parse('2030-01-01')

/** The directory of a member, with these files emptied. Without `authority.json`, it is like that of an agent. */
async function damage(...names: readonly string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'trust-repair-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const files = resolveTrustDirectoryPaths(directory)
  await foundCluster(files, { machine: 'm1', address: '10.0.0.1', nowMs })
  const texts = () => [files.certFile, files.caFile, files.crlFile].map((path) => readFileSync(path, 'utf8'))
  const before = texts()
  for (const name of names) writeFileSync(join(directory, name), '')
  const options = { machine: 'm1', hostName: 'm1', address: '10.0.0.1', lifetimeMs: 1e9 }
  const warnings: string[] = []
  const open = (atMs = nowMs) =>
    openTrustManager(directory, {
      ...options,
      clock: { ...createManualClock(), nowMs: () => atMs },
      random: seededRandom(1),
      log: { ...silentLogger, warn: (message) => void warnings.push(message) },
    })
  const check = (atMs = nowMs) => checkTrustDirectory(files, { isMember: true, nowMs: atMs })
  return { directory, files, before, texts, open, check, warnings }
}

it.each(['machine.crt', 'ca.crt', 'ca.crl'])('any machine restores its empty %s from the copy', async (name) => {
  const { directory, files, before, texts, open, check } = await damage(name, 'authority.json')
  const path = join(directory, name)
  await expect(readMachineCredentials(createFileCredentialStorage(files))).rejects.toThrow(`${path}: `)
  expect(await check()).toMatchObject([{ path, hint: expect.stringContaining('systemctl restart fleetd') }])
  await open()
  expect(texts()).toEqual(before)
})

it('a member that has no copy of its certificate and its CA issues itself a new certificate', async () => {
  const { open, check, texts, before } = await damage('machine.crt', 'machine.crt.copy', 'ca.crt', 'ca.crt.copy')
  const { certificate } = await readMachineCredentials((await open()).storage)
  expect(certificate.extensions.subjectAltName).toContainEqual({ kind: 'ip', value: '10.0.0.1' })
  expect([await check(), texts().slice(1)]).toEqual([[], before.slice(1)])
})

it.each([
  [['machine.key'], 'fleetctl machine replace'],
  [['ca.crl', 'ca.crl.copy'], 'fleetctl token create'],
  [['machine.crt', 'machine.crt.copy', 'authority.json'], 'fleetctl token create'],
])('without %j, fleetd names the file and the way back', async (names, command) => {
  const { directory, open } = await damage(...names)
  await expect(open()).rejects.toMatchObject({
    message: expect.stringContaining(`${directory}/${names[0]} is damaged`),
    hint: expect.stringContaining(command),
  })
})

it('a running machine mends a file at its next round', async () => {
  const { files, open, texts, before } = await damage()
  const manager = await open()
  writeFileSync(files.certFile, 'rubbish')
  await manager.refreshRevocations([{ get: async () => undefined }], '/trust', new AbortController().signal)
  expect(texts()).toEqual(before)
})

it('a machine with a damaged key joins with a new one, and keeps the old file until it is admitted', async () => {
  const { files } = await damage('machine.key')
  expect((await createMachineCsr('m1', files)).keyFile).toBe(`${files.keyFile}.next`)
})

it("the check finds a member's damaged copy of the CA, and a clock that is far off", async () => {
  const { files, check } = await damage('authority.json')
  expect(await check(nowMs + 400 * 86_400_000)).toMatchObject([
    { path: files.certFile, hint: expect.stringContaining('compare the clocks') },
    { path: files.authorityFile },
  ])
})

/** Holds the lock of a directory until the test ends. Those who wait for it reach their timeout at the second attempt. */
function holdLock(directory: string): void {
  const lock = lockDirectory(directory)
  assert(lock.ok, 'nobody else has the lock')
  let elapsedMs = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => (elapsedMs += 6000))
  onTestFinished(() => {
    now.mockRestore()
    lock.value.release()
  })
}

it('while another process has the lock, no writer changes the credentials, and the error names that process', async () => {
  const { directory, files, before, texts, open } = await damage()
  holdLock(directory)
  const locked = { code: 'trust/locked', message: `${directory} is locked by process ${process.pid}` }
  await expect(readdressMember(files, '10.9.0.1', nowMs)).rejects.toMatchObject(locked)
  await expect(foundCluster(files, { machine: 'm1', address: '10.9.0.1', nowMs })).rejects.toMatchObject(locked)
  // The certificate has expired by then, so the member tries to store an interim one.
  await open(nowMs + 400 * 86_400_000)
  expect(texts()).toEqual(before)
  writeFileSync(files.certFile, '')
  await expect(open()).rejects.toMatchObject(locked)
  expect(texts()[0]).toBe('')
})

it('a machine whose credentials are current starts without the lock, even if a copy is out of date', async () => {
  const { directory, open } = await damage('ca.crl.copy')
  holdLock(directory)
  await expect(open()).resolves.toBeDefined()
})

it('a machine with nothing to write does not take the lock', async () => {
  const { directory, open } = await damage()
  const lockFiles = () => readdirSync(lockSubdirectory(directory))
  const before = lockFiles()
  await open()
  expect(lockFiles()).toEqual(before)
})

it('a machine that cannot write a copy starts, and logs that', async () => {
  const { files, open, warnings } = await damage()
  rmSync(`${files.crlFile}.copy`)
  mkdirSync(`${files.crlFile}.copy`)
  await open()
  expect(warnings).toEqual(['the copy of a certificate file is out of date'])
})
