/** Two machines, with a real join over TLS and a store in memory. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { readTlsFiles, serve } from '@cluster/http'
import { joinPem, readCertificate, readRevocationLists } from '@cluster/pki'
import { silentLogger } from '@cluster/prelude'
import { systemRandom } from '@cluster/prelude/system'
import { createManualClock, createModelKv, type ManualClock } from '@cluster/testing'
import {
  createJoinHandler,
  joinCluster,
  readJoinToken,
  rotateClusterAuthority,
  waitForRevocation,
} from '@cluster/trust'
import {
  createClusterAuthority,
  createFileCredentialStorage,
  createMachineCsr,
  openClusterAuthority,
  openTrustManager,
  resolveTrustDirectoryPaths,
  writeMachineCredentials,
} from '@cluster/trust/files'
import { expect, it, onTestFinished } from 'vitest'

const [first, second] = ['1'.repeat(32), '2'.repeat(32)]
const lifetimeMs = 86_400_000
const services = { lifetimeMs, random: systemRandom, log: silentLogger }

/**
 * Advances the clock until `isDone`, but only while all `loops` sleep. Files and signatures take real time, and none of
 * it passes on the clock.
 */
async function advanceUntil(
  clock: ManualClock,
  loops: number,
  isDone: () => boolean | Promise<boolean>,
): Promise<void> {
  while (!(await isDone())) {
    if (clock.sleepers() >= loops) await clock.advance(100)
    await setImmediate()
  }
}

async function startFirstMachine() {
  const root = mkdtempSync(join(tmpdir(), 'trust-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const files = resolveTrustDirectoryPaths(join(root, first))
  const { request } = await createMachineCsr(first, files)
  const authority = await createClusterAuthority(files.authority)
  const { secret } = readJoinToken(authority.createToken('https://127.0.0.1', 60_000, new Date(), 'member'))
  const { pem } = await authority.admit({ secret, request, machine: first, names: ['127.0.0.1'], lifetimeMs })
  const revoked = joinPem(await authority.revocationLists())
  await writeMachineCredentials(files, { certificate: pem, authorities: authority.certificate.pem, revoked })
  const storage = createFileCredentialStorage(files)
  const listener = await serve(createJoinHandler({ authority, storage, store: ['https://store'], lifetimeMs }), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    tls: { ...(await readTlsFiles(files)), clientAuth: 'none' },
  })
  onTestFinished(() => listener.close(0))
  return { root, files, storage, token: readJoinToken(authority.createToken(listener.url, 60_000)) }
}

it('a machine joins, follows a CA rotation, and is revoked', async () => {
  const { root, files, storage, token } = await startFirstMachine()
  const secondFiles = resolveTrustDirectoryPaths(join(root, second))
  const { request } = await createMachineCsr(second, secondFiles)
  const joined = await joinCluster(token, { machine: second, request })
  expect(joined).toMatchObject({ address: '127.0.0.1', store: ['https://store'] })
  await writeMachineCredentials(secondFiles, joined)

  // The certificates so far have real dates, because TLS checks them.
  const clock = createManualClock(Date.now())
  const stop = new AbortController()
  const store = { kv: createModelKv(), prefix: '/trust', isPresent: async () => true }
  const running = [first, second].map(async (machine) =>
    (await openTrustManager(join(root, machine), { ...services, clock, machine })).run(store, stop.signal),
  )
  onTestFinished(async () => {
    stop.abort()
    await Promise.all(running)
  })

  const authority = await openClusterAuthority(files.authority)
  const waiting = { storage, timeoutMs: Number.POSITIVE_INFINITY, clock, signal: stop.signal }
  /** Runs the work as a third loop beside the two trust managers. */
  const alongside = async <T>(work: () => Promise<T>): Promise<T> => {
    let isDone = false
    const result = work().finally(() => {
      isDone = true
    })
    return (await Promise.all([result, advanceUntil(clock, 3, () => isDone)]))[0]
  }
  const events: unknown[] = []
  await alongside(async () => {
    for await (const event of rotateClusterAuthority(authority, waiting)) events.push(event)
  })
  expect(events.at(-1)).toMatchObject({ kind: 'finished', machines: { length: 2 } })
  const secondStorage = createFileCredentialStorage(secondFiles)
  await advanceUntil(clock, 2, async () => (await secondStorage.read('authorities')) === authority.certificate.pem)
  const renewed = readCertificate(await secondStorage.read('certificate'))
  expect(renewed.issuer).toEqual(authority.certificate.subject)

  await authority.revoke(second)
  expect(await alongside(() => waitForRevocation(renewed, waiting))).toBe(true)
  const revokedSerials = async () =>
    readRevocationLists(await secondStorage.read('revoked')).flatMap((list) => [...list.revoked.keys()])
  await advanceUntil(clock, 2, async () => (await revokedSerials()).length > 0)
  expect(await revokedSerials()).toContain(renewed.serial)
})

it.each([
  ['another CA', { fingerprint: '0'.repeat(64) }, 'is not the cluster of this token'],
  ['a wrong secret', { secret: '1.x' }, 'refuses (HTTP 403): the token is not of this cluster'],
])('a machine cannot join with a token that has %s', async (_, change, message) => {
  const { root, token } = await startFirstMachine()
  const { request } = await createMachineCsr(second, resolveTrustDirectoryPaths(join(root, second)))
  await expect(joinCluster({ ...token, ...change }, { machine: second, request })).rejects.toMatchObject({
    code: 'trust/join-failed',
    message: expect.stringContaining(message),
  })
})

it('a trust directory that was copied from another machine is refused', async () => {
  const { root } = await startFirstMachine()
  await expect(
    openTrustManager(join(root, first), { ...services, clock: createManualClock(), machine: second }),
  ).rejects.toMatchObject({
    code: 'trust/not-joined',
  })
})
