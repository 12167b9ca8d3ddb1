/** Cases of handshakes.test.ts once more, against the built programs: no port and no connection of theirs is left out. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readCertificate } from '@cluster/pki'
import { freePort, threeFreePorts } from '@cluster/testing/support/free-port'
import { sampleOf } from '@cluster/testing/support/sample-size'
import { afterAll, beforeAll, describe, expect, it, onTestFailed, vi } from 'vitest'
import {
  http2Alone,
  knock,
  oldProtocols,
  ours,
  pair,
  refusedByAll,
  refusedByClients,
  renegotiate,
  startHostile,
  trusted,
  withEndlessPurpose,
  withP224,
} from './hostile-handshakes.ts'
import { openPrograms, type Program } from './programs.ts'

const programs = openPrograms()
afterAll(() => programs[Symbol.asyncDispose]())
beforeAll(() => {
  const files = { 'ca.crt': trusted.ca, 'ca.crl': trusted.crl, 'own.crt': ours.peer.cert, 'own.key': ours.peer.key }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(programs.folder, name), text, { mode: 0o600 })
})

const urlOf = (port: number): string => `https://127.0.0.1:${port}`
const machine = `--machine-id=${'1'.repeat(32)}`
const fleetd = (name: string): string =>
  `fleetd ${machine} --unit-manager=process --process-dir=${programs.folder}/${name} --public-ip=127.0.0.1`
const kvdFiles = (side: string): string =>
  ['cert-file=own.crt', 'key-file=own.key', 'trusted-ca-file=ca.crt', 'client-cert-auth']
    .map((flag) => `--${side}${flag}`)
    .join(' ')
const kvd = (name: string, client: string, peer: string): string =>
  `kvd --name=${name} --listen-client-urls=${client} --advertise-client-urls=${client} --listen-peer-urls=${peer}
   --initial-advertise-peer-urls=${peer} ${kvdFiles('')} ${kvdFiles('peer-')} --client-crl-file=ca.crl --peer-crl-file=ca.crl`

const says = ({ said }: Program, text: string): Promise<void> =>
  vi.waitFor(() => expect(said()).toContain(text), { timeout: 120_000 })

/** The cases that depend on how a program sets up TLS: its authority, its revocation list, the purpose and the address. */
const setupCases = [
  'of a stranger with the name of our authority',
  'for the other side',
  'without a purpose',
  'revoked',
  'for another address',
]

it('each of the cases about the set-up is in a table', () =>
  expect([...refusedByAll, ...refusedByClients].map(([what]) => what)).toEqual(expect.arrayContaining(setupCases)))

/** Those cases, and a sample of the rest. The libraries decide the rest, and handshakes.test.ts checks all of it. */
function casesOf<Case extends readonly [string, ...unknown[]]>(table: readonly Case[]): readonly Case[] {
  const sample = sampleOf(table)
  return table.filter((one) => setupCases.includes(one[0]) || sample.includes(one))
}

/** Like etcd, kvd and kvctl accept a certificate without a purpose. etcd-settings.test.ts checks that. */
const refusedBy = <Case extends readonly [string, ...unknown[]]>(program: string, table: readonly Case[]) =>
  table.filter(([what]) => !program.startsWith('kv') || what !== 'without a purpose')

describe('listeners', () => {
  const doors = new Map<string, { readonly port: number; readonly program: Program }>()
  beforeAll(async () => {
    const [store, api, client] = [await threeFreePorts(), await freePort(), await threeFreePorts()]
    await programs.start(`fleetctl cluster init 127.0.0.1 --port=${store} --config=fleet.conf --dir=. ${machine}`).ended
    const files = '--api-certfile=own.crt --api-keyfile=own.key --api-cafile=ca.crt --api-crlfile=ca.crl'
    const daemon = programs.start(`${fleetd('first')} --config=fleet.conf --listen=${urlOf(api)} ${files}`)
    const cluster = `--initial-cluster=one=${urlOf(client + 1)}`
    const member = programs.start(`${kvd('one', urlOf(client), urlOf(client + 1))} ${cluster}`)
    await says(daemon, 'the API listens')
    await says(member, 'listening for client requests')
    const proxy = programs.start(`${kvd('proxy', urlOf(client + 2), urlOf(client + 1))} ${cluster} --proxy=on`)
    await says(proxy, 'listening for client requests')
    for (const [at, name] of ['store', 'peers', 'joining'].entries())
      doors.set(`fleetd: ${name}`, { port: store + at, program: daemon })
    doors.set('fleetd: API', { port: api, program: daemon })
    doors.set('kvd: clients', { port: client, program: member })
    doors.set('kvd: peers', { port: client + 1, program: member })
    doors.set('kvd: proxy', { port: client + 2, program: proxy })
    return () => Promise.all([daemon, member, proxy].map(({ stop }) => stop()))
  })

  it.each([
    'kvd: clients',
    'kvd: peers',
    'kvd: proxy',
    'fleetd: API',
    'fleetd: store',
    'fleetd: peers',
    'fleetd: joining',
  ])('%s refuses all of it, says why, and is well afterwards', async (name) => {
    const { port, program } = doors.get(name) ?? expect.unreachable()
    // The client port of a store has HTTP/2, for gRPC. It must check certificates there as well.
    const hasHttp2 = name === 'kvd: clients' || name === 'fleetd: store'
    // handshakes.test.ts has no listener with HTTP/2, so one gets the whole table here.
    const table = refusedBy(name, name === 'kvd: clients' ? refusedByAll : casesOf(refusedByAll))
    const certificates = [
      ['none', 'no client certificate', {}] as const,
      ['P-224', 'client certificate with a weak key', withP224('client')] as const,
      ...table.map(([what, reason, , make]) => [what, reason, pair(make('client'))] as const),
    ]
    const [, , http2] = http2Alone
    const protocols = (hasHttp2 ? oldProtocols : [...oldProtocols, http2Alone]).map(
      ([what, reason, old]) => [what, reason, { ...ours.peer, ...old }] as const,
    )
    if (hasHttp2) {
      expect(await knock(urlOf(port), { ...ours.peer, ...http2 })).not.toBe('refused')
      for (const [what, , tls] of certificates)
        expect([what, await knock(urlOf(port), { ...tls, ...http2 })]).toEqual([what, 'refused'])
    }
    const log = (): string => String(program.said().match(new RegExp(`^.*clients refused.*:${port}\\b.*`, 'gm')))
    // A machine that joins has no certificate yet, so none is asked for.
    for (const [what, reason, tls] of name === 'fleetd: joining' ? protocols : [...certificates, ...protocols]) {
      expect([what, await knock(urlOf(port), tls)]).toEqual([what, 'refused'])
      await expect.poll(log).toMatch(reason)
    }
    await expect(fetch(`http://127.0.0.1:${port}`)).rejects.toThrow()
    await expect.poll(log).toContain('plain HTTP on an https listener')
    expect(await renegotiate(urlOf(port))).toBe('ERR_SSL_NO_RENEGOTIATION')
    expect(await knock(urlOf(port), ours.peer)).not.toBe('refused')
  })

  it.each(['kvd: peers', 'fleetd: peers', 'fleetd: store'])(
    '%s refuses a certificate of the profile client',
    async (name) => {
      const { port } = doors.get(name) ?? expect.unreachable()
      expect(await knock(urlOf(port), ours.client)).toBe('refused')
    },
  )
})

describe('clients', () => {
  const storeFiles = '--etcd-cafile=ca.crt --etcd-crlfile=ca.crl --etcd-certfile=own.crt --etcd-keyfile=own.key'
  const files = '--ca-file=ca.crt --crl-file=ca.crl'
  const member = async (urls: readonly string[]): Promise<string> => {
    const [client, peer] = [urlOf(await freePort()), urlOf(await freePort())]
    return `${kvd(`n${urls.length}`, client, peer)} --initial-cluster=${[...urls, peer].map((url, at) => `n${at}=${url}`)}`
  }
  const agent = `${fleetd('agent')} --listen=unix://${programs.folder}/agent.sock ${storeFiles}`

  // Each gets all servers at once, and one with a good certificate that is too busy: so it tries them all.
  it.each<[string, (urls: readonly string[]) => string | Promise<string>]>([
    ['fleetd', (urls) => `${agent} --etcd-request-timeout=30 --etcd-servers=${urls}`],
    ['flanneld', (urls) => `flanneld status --iface=lo ${storeFiles} --etcd-endpoints=${urls}`],
    ['kvctl', (urls) => `kvctl --total-timeout=200s --timeout=60s ${files} --endpoints=${urls} ls`],
    [
      'fleetctl at the store',
      (urls) => `fleetctl --driver=etcd --request-timeout=200 ${files} --endpoint=${urls} list-units`,
    ],
    ['kvd as a member', member],
  ])('%s sends nothing to a server with a bad certificate, and says why', async (name, lineFor) => {
    const table = refusedBy(name, casesOf(refusedByClients))
    const shown = [...table.map(([, , make]) => pair(make())), ours.server]
    const servers = await Promise.all(shown.map(startHostile))
    const line = await lineFor(servers.map(({ url }) => url))
    let [program, saidBefore] = [programs.start(line), '']
    const unexplained = (): readonly string[] => {
      const said = saidBefore + program.said()
      // On a busy machine a command may give up on a server before the handshake is over.
      if (program.hasEnded()) [program, saidBefore] = [programs.start(line), said]
      const about = (at: number): string => String(said.match(new RegExp(`${servers[at]?.url}[:;] [^/]*`, 'g')))
      const rest = table.flatMap(([what, reason], at) => (reason.test(about(at)) ? [] : what))
      return servers.at(-1)?.requests() === 0 ? [...rest, 'the good one'] : rest
    }
    onTestFailed(() => console.error(program.said()))
    await expect.poll(unexplained, { interval: 250 }).toEqual([])
    await program.stop()
    expect(servers.slice(0, -1).map(({ requests }) => requests())).toEqual(table.map(() => 0))
  })

  it.each(casesOf(refusedByClients))('fleetctl refuses an API with a certificate %s', async (_, reason, make) => {
    const { url, requests } = await startHostile(pair(make()))
    const { ended, said } = programs.start(`fleetctl ${files} --endpoint=${url} list-units`)
    expect([await ended, said(), requests()]).toEqual([1, expect.stringMatching(reason), 0])
  })

  it.each([
    (url: string) => `fleetctl --ca-file=machine/ca.crt --endpoint=${url} list-units`,
    (url: string) => `fleetctl --ca-file=machine/ca.crt doctor tls ${url}`,
    (url: string) => `kvctl --total-timeout=200s --timeout=60s --ca-file=machine/ca.crt --endpoints=${url} ls`,
    (url: string) => `kvctl v3 --cacert=machine/ca.crt --endpoints=${url} get a`,
    (url: string) => `flanneld status --iface=lo --etcd-cafile=machine/ca.crt --etcd-endpoints=${url}`,
  ])('the list in the folder of a machine is used without a word (%#)', async (lineFor) => {
    const folder = join(programs.folder, 'machine')
    mkdirSync(folder, { recursive: true })
    const texts = { 'ca.crt': trusted.ca, 'ca.crl': trusted.crl, 'machine.crt': ours.peer.cert }
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(folder, name), text)
    const [, reason, make] = refusedByClients.find(([what]) => what === 'revoked') ?? expect.unreachable()
    const { url, requests } = await startHostile(pair(make()))
    const { ended, said } = programs.start(lineFor(url))
    expect([(await ended) === 0, said(), requests()]).toEqual([false, expect.stringMatching(reason), 0])
  })

  it('a machine that joins survives a certificate at which Node would crash', async () => {
    const { url } = await startHostile(withEndlessPurpose.stranger)
    const input = `${url}#${'0'.repeat(64)}.00000001.${'A'.repeat(43)}`
    const { ended } = programs.start(`fleetctl cluster join --config=new.conf --dir=new ${machine}`, { input })
    expect(await ended).toBe(1)
  })

  it('a machine that joins keeps its token from whoever only shows the right authority', async () => {
    const [, , make] = refusedByClients.find(([what]) => what === 'for another address') ?? expect.unreachable()
    const { cert, key } = pair(make())
    const { url, requests } = await startHostile({ cert: cert + trusted.ca, key })
    const token = `${url}#${readCertificate(trusted.ca).fingerprint}.00000001.${'A'.repeat(43)}`
    const { ended, said } = programs.start(`fleetctl cluster join --config=new.conf --dir=new ${machine}`, {
      input: token,
    })
    expect(await ended).toBe(1)
    expect(said()).toContain('whose certificate is only for that address')
    expect(requests()).toBe(0)
  })
})
