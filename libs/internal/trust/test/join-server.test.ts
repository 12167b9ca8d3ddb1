/** The join endpoint over real TLS. */
import { holdTcpPorts, readTlsFiles, serve, textResponse } from '@cluster/http'
import {
  createAuthority,
  createCsr,
  createKey,
  issueCertificate,
  readCertificate,
  readRevocationLists,
  renderKey,
} from '@cluster/pki'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import {
  checkJoinNetwork,
  createJoinHandler,
  createMachineCsr,
  foundCluster,
  type JoinMember,
  joinCluster,
  type TrustAuditEntry,
} from '@cluster/trust'
import { expect, it, onTestFinished } from 'vitest'
import { refusal } from '../src/admission.ts'
import { checkPath, joinPath, previewPath } from '../src/join-protocol.ts'
import { createTestCluster, tokenOf } from './test-cluster.ts'

const machine = '1a000000000000000000000000000001'

/** A member whose store and peer ports accept connections. */
async function openMember(etcd?: Parameters<typeof createJoinHandler>[0]['etcd']) {
  const cluster = createTestCluster()
  // TLS checks certificates by the real date.
  cluster.time.nowMs = Date.now()
  const first = cluster.machine('m1')
  await foundCluster(first.files, { machine: 'm1', address: '127.0.0.1', nowMs: cluster.time.nowMs })
  const { authority } = await first.start()
  const port = await threeFreePorts()
  const ports = await holdTcpPorts('127.0.0.1', [port, port + 1])
  onTestFinished(async () => await ports[Symbol.asyncDispose]())
  const members: JoinMember[] = [
    {
      id: '1',
      name: 'm1',
      clientUrl: `https://127.0.0.1:${port}`,
      peerUrl: `https://127.0.0.1:${port + 1}`,
      isUp: true,
    },
  ]
  const audited: TrustAuditEntry[] = []
  const audit = (entry: TrustAuditEntry): void => void audited.push(entry)
  const listener = await serve(
    createJoinHandler({ authority, listMembers: async () => members, clock: { nowMs: Date.now }, audit, etcd }),
    {
      listen: { kind: 'tcp', host: '127.0.0.1', port: port + 2 },
      tls: { ...(await readTlsFiles(first.files)), clientAuth: 'none' },
    },
  )
  onTestFinished(() => listener.close(0))
  const { request } = await createMachineCsr(machine, cluster.machine('new').files)
  const token = (role: 'member' | 'agent') => tokenOf({ authority }, { role, url: listener.url, usesMax: 1 })
  return { authority, members, audited, request, token, port }
}

it('a machine gets a certificate for the address that it calls from, and the audit log names token and role', async () => {
  const { request, token, audited, members } = await openMember()
  const { id, ...target } = await token('agent')
  const joined = await joinCluster({ ...target, localAddress: '127.0.0.2' }, { machine, request })
  expect(joined).toMatchObject({ machine, address: '127.0.0.2', members })
  expect(readCertificate(joined.certificate).extensions.subjectAltName[0]?.value).toBe('127.0.0.2')
  expect(audited).toMatchObject([{ user: `machine ${machine}`, address: '127.0.0.2', rule: `token ${id}, as agent` }])
  const moved = await joinCluster({ ...target, secret: undefined, localAddress: '127.0.0.3' }, { machine, request })
  expect([moved.address, audited[1]?.rule]).toEqual(['127.0.0.3', 'its own key, as agent'])
})

it("only the holder of a member's token gets the credentials for etcd, and the audit log has each role", async () => {
  const credentials = { user: 'fleet:sesame' }
  const { token, audited } = await openMember({
    servers: ['https://etcd:2379'],
    readCredentials: async () => credentials,
  })
  for (const [at, role] of (['agent', 'member'] as const).entries()) {
    const { id, ...target } = await token(role)
    const applicant = {
      machine: `${at}`.repeat(32),
      request: (await createCsr({ subject: 'a', key: await createKey() })).pem,
    }
    const joins = [await joinCluster(target, applicant), await joinCluster({ ...target, secret: undefined }, applicant)]
    expect(joins.map(({ etcdCredentials }) => etcdCredentials)).toEqual([
      role === 'member' ? credentials : undefined,
      undefined,
    ])
    expect(audited.splice(0).map(({ rule }) => rule)).toEqual([`token ${id}, as ${role}`, `its own key, as ${role}`])
  }
})

it('the secret of a token is not sent to a server with another CA, and a wrong one is not logged', async () => {
  const { request, token, audited } = await openMember()
  const target = await token('agent')
  await expect(joinCluster({ ...target, fingerprints: ['0'.repeat(64)] }, { machine, request })).rejects.toThrow(
    'is not the cluster of this token, or the token is from before "cluster rotate-ca"',
  )
  await expect(joinCluster({ url: target.url, fingerprints: [] }, { machine, request })).rejects.toThrow(
    'has no CA that this machine trusts',
  )
  expect(audited).toEqual([])
  await expect(joinCluster({ ...target, secret: `${target.secret}x` }, { machine, request })).rejects.toThrow(
    'HTTP 403',
  )
  await expect(joinCluster(target, { machine, request: 'x' })).rejects.toThrow('HTTP 403')
  await expect(joinCluster(target, { machine: '../ca', request })).rejects.toThrow('HTTP 400')
  expect([audited.length, JSON.stringify(audited).includes(target.secret.slice(-43))]).toEqual([2, false])
})

it('the check before a join names each blocked port and its direction, and uses up nothing', async () => {
  const { authority, token, members, port } = await openMember()
  const target = { ...(await token('member')), localAddress: '127.0.0.2' }
  await using _held = await holdTcpPorts('127.0.0.2', [port])
  await expect(checkJoinNetwork(target, [port])).resolves.toMatchObject({ address: '127.0.0.2' })
  members.push(
    { id: '2', name: 'm2', peerUrl: `https://127.0.0.3:${port}`, isUp: true },
    { id: '3', name: 'm3', peerUrl: `https://127.0.0.4:${port}`, isUp: false },
  )
  await expect(checkJoinNetwork(target, [port, port + 1])).rejects.toMatchObject({
    message: `127.0.0.1 cannot connect to port ${port + 1} of 127.0.0.2 (ECONNREFUSED)\nthis machine cannot connect to port ${port} of 127.0.0.3 (ECONNREFUSED)`,
  })
  expect(await authority.listTokens()).toMatchObject([{ machines: [] }])
})

it('the check before a join accepts a port that the failing fleetd of this machine has just closed', async () => {
  const { token, port } = await openMember()
  const target = { ...(await token('member')), localAddress: '127.0.0.2' }
  await expect(checkJoinNetwork(target, [port])).rejects.toThrow('ECONNREFUSED')
  await expect(checkJoinNetwork(target, [port], [port])).resolves.toMatchObject({ address: '127.0.0.2' })
})

it('a member calls back only the holder of a token for members', async () => {
  const { token, port } = await openMember()
  const target = { ...(await token('agent')), localAddress: '127.0.0.2' }
  await expect(checkJoinNetwork(target, [port])).resolves.toMatchObject({ blocked: [] })
  await expect(checkJoinNetwork({ ...target, secret: undefined }, [port])).rejects.toThrow('HTTP 403')
})

it("the secret of a token is not sent to a server that only shows a copy of the cluster's CA", async () => {
  const [real, forged] = [await createAuthority({ subject: 'ca' }), await createAuthority({ subject: 'ca' })]
  const key = await createKey()
  const { pem } = await issueCertificate(forged, { profile: 'member', subject: 'm1', names: ['127.0.0.1'], key })
  const received: string[] = []
  const impostor = await serve(
    ({ path }) => {
      received.push(path)
      return textResponse(403, 'no')
    },
    {
      listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
      tls: { key: renderKey(key), cert: pem + real.certificate.pem + forged.certificate.pem, clientAuth: 'none' },
    },
  )
  onTestFinished(() => impostor.close(0))
  const target = { url: impostor.url, fingerprints: [real.certificate.fingerprint], secret: 'secret' }
  await expect(joinCluster(target, { machine, request: '' })).rejects.toMatchObject({ code: 'trust/join-failed' })
  expect(received).toEqual([])
})

it('a machine that joins gets the earlier revocations', async () => {
  const { authority, request, token } = await openMember()
  const stolen = await joinCluster(await token('agent'), { machine, request })
  await authority.revoke(machine, 'nothing')
  const { pem } = await createCsr({ subject: 'next', key: await createKey() })
  const { revoked } = await joinCluster(await token('agent'), { machine: '2'.repeat(32), request: pem })
  expect(readRevocationLists(revoked)[0]?.revoked.has(readCertificate(stolen.certificate).serial)).toBe(true)
})

it.each([
  ['one address', () => '10.0.0.9', 32, 403],
  ['one IPv6 network', (at: number) => `2001:db8::${at + 1}`, 32, 403],
  ['many addresses', (at: number) => `10.1.${at >> 8}.${at & 255}`, 512, 429],
])('only a limited number of requests wait for the store, from %s', async (_, addressAt, waitingMax, statusOfOther) => {
  let waiting = 0
  let finishRead = (): void => undefined
  const read = new Promise<void>((resolve) => {
    finishRead = resolve
  })
  const refuse = async (): Promise<never> => {
    waiting++
    await read
    throw refusal('the token is not of this cluster', '')
  }
  const handler = createJoinHandler({
    authority: {
      admit: refuse,
      previewAdmission: refuse,
      verifyToken: refuse,
      revocationLists: refuse,
      caHistory: refuse,
    },
    listMembers: async () => [],
    clock: { nowMs: () => 0 },
  })
  const send = async (address: string, path = '/join'): Promise<number> => {
    async function* body() {
      yield Buffer.from(JSON.stringify({ machine: 'a'.repeat(32), secret: 'wrong', ports: [] }))
    }
    const head = { method: 'POST', target: path, path, query: new URLSearchParams(), headers: [] }
    // The client has gone, so no limit on connections counts its request.
    const signal = AbortSignal.abort()
    return (await handler({ ...head, body: body(), peer: { kind: 'tcp', address, port: 1 }, signal })).status
  }
  const flood = Array.from({ length: 600 }, (_, at) => send(addressAt(at), [joinPath, checkPath, previewPath][at % 3]))
  await new Promise(setImmediate)
  expect(waiting).toBe(waitingMax)
  const other = send('10.0.0.10')
  await new Promise(setImmediate)
  finishRead()
  expect([new Set(await Promise.all(flood)), await other]).toEqual([new Set([403, 429]), statusOfOther])
  expect(await send(addressAt(0))).toBe(403)
})
