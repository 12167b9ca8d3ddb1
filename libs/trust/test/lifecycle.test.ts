/** Two machines, with a real join over TLS and a store in memory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readTlsFiles, serve } from '@cluster/http'
import { joinPem, readCertificate, readRevocationLists } from '@cluster/pki'
import { type Clock, silentLogger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { createModelKv } from '@cluster/testing'
import {
  createJoinHandler,
  joinCluster,
  readJoinToken,
  rotateClusterAuthority,
  waitForRevocation,
} from '@cluster/trust'
import {
  createClusterAuthority,
  createMachineRequest,
  machineFilesIn,
  machineStorageOf,
  openClusterAuthority,
  openTrustManager,
  writeMachineCredentials,
} from '@cluster/trust/files'
import { expect, it, onTestFinished } from 'vitest'

const [first, second] = ['1'.repeat(32), '2'.repeat(32)]
const lifetimeMs = 86_400_000
/** Intervals pass twenty times as fast. Dates stay real, because TLS checks them. */
const clock: Clock = {
  ...systemClock,
  monotonicMs: () => systemClock.monotonicMs() * 20,
  sleep: (ms, signal) => systemClock.sleep(ms / 20, signal),
}
const services = { lifetimeMs, clock, random: systemRandom, log: silentLogger }

async function startFirstMachine() {
  const root = mkdtempSync(join(tmpdir(), 'trust-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const files = machineFilesIn(join(root, first))
  const { request } = await createMachineRequest(first, files)
  const authority = await createClusterAuthority(files.authority)
  const { secret } = readJoinToken(authority.createToken('https://127.0.0.1', 60_000, new Date(), 'member'))
  const { pem } = await authority.admit({ secret, request, machine: first, names: ['127.0.0.1'], lifetimeMs })
  const revoked = joinPem(await authority.revocationLists())
  await writeMachineCredentials(files, { certificate: pem, authorities: authority.certificate.pem, revoked })
  const storage = machineStorageOf(files)
  const listener = await serve(createJoinHandler({ authority, storage, store: ['https://store'], lifetimeMs }), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    tls: { ...(await readTlsFiles(files)), clientAuth: 'none' },
  })
  onTestFinished(() => listener.close(0))
  return { root, files, storage, token: readJoinToken(authority.createToken(listener.url, 60_000)) }
}

it('a machine joins, follows a CA rotation, and is revoked', async () => {
  const { root, files, storage, token } = await startFirstMachine()
  const secondFiles = machineFilesIn(join(root, second))
  const { request } = await createMachineRequest(second, secondFiles)
  const joined = await joinCluster(token, { machine: second, request })
  expect(joined).toMatchObject({ address: '127.0.0.1', store: ['https://store'] })
  await writeMachineCredentials(secondFiles, joined)

  const stop = new AbortController()
  const store = { kv: createModelKv(), prefix: '/trust', isPresent: async () => true }
  const running = [first, second].map(async (machine) =>
    (await openTrustManager(join(root, machine), { ...services, machine })).run(store, stop.signal),
  )
  onTestFinished(async () => {
    stop.abort()
    await Promise.all(running)
  })

  const authority = await openClusterAuthority(files.authority)
  const waiting = { storage, timeoutMs: Number.POSITIVE_INFINITY, clock, signal: stop.signal }
  const events = []
  for await (const event of rotateClusterAuthority(authority, waiting)) events.push(event)
  expect(events.at(-1)).toMatchObject({ kind: 'finished', machines: { length: 2 } })
  const secondStorage = machineStorageOf(secondFiles)
  const patient = { timeout: 30_000 }
  await expect.poll(() => secondStorage.read('authorities'), patient).toBe(authority.certificate.pem)
  const renewed = readCertificate(await secondStorage.read('certificate'))
  expect(renewed.issuer).toEqual(authority.certificate.subject)

  await authority.revoke(second)
  expect(await waitForRevocation(renewed, waiting)).toBe(true)
  const revokedSerials = async () =>
    readRevocationLists(await secondStorage.read('revoked')).flatMap((list) => [...list.revoked.keys()])
  await expect.poll(revokedSerials, patient).toContain(renewed.serial)
})

it.each([
  ['another CA', { fingerprint: '0'.repeat(64) }, 'is not the cluster of this token'],
  ['a wrong secret', { secret: '1.x' }, 'refuses (HTTP 403): the token is not of this cluster'],
])('a machine cannot join with a token that has %s', async (_, change, message) => {
  const { root, token } = await startFirstMachine()
  const { request } = await createMachineRequest(second, machineFilesIn(join(root, second)))
  await expect(joinCluster({ ...token, ...change }, { machine: second, request })).rejects.toMatchObject({
    code: 'trust/join-failed',
    message: expect.stringContaining(message),
  })
})

it('a trust directory that was copied from another machine is refused', async () => {
  const { root } = await startFirstMachine()
  await expect(openTrustManager(join(root, first), { ...services, machine: second })).rejects.toMatchObject({
    code: 'trust/not-joined',
  })
})
