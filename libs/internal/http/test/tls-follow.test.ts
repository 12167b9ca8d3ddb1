/** Keys, certificates and revocation lists that change while they are in use. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import {
  type Authority,
  createAuthority,
  createKey,
  createRevocationList,
  issueCertificate,
  type ProfileName,
  readCertificate,
  renderKey,
  renewCertificate,
} from '@cluster/pki'
import type { Logger } from '@cluster/prelude'
import { afterEach, beforeEach, expect, it } from 'vitest'
import {
  createHttpClient,
  defaultCrlFileForCa,
  fetchServerCertificates,
  type HttpListener,
  openFrameStream,
  readReloadableTlsFiles,
  readText,
  serve,
  serveFrameStreams,
  type TlsFiles,
  textResponse,
} from '../src/index.ts'
import { TlsContext } from '../src/tls-context.ts'

let folder = ''
let authority: Authority
const toStop: (() => unknown)[] = []
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-tls-'))
  authority = await createAuthority({ subject: 'example root' })
  write('ca.crt', authority.certificate.pem)
})
afterEach(async () => {
  for (const stop of toStop.splice(0).reverse()) await stop()
  rmSync(folder, { recursive: true })
})

/** As everybody should: whoever reads sees the old file or the new one. */
function write(name: string, text: string): string {
  const file = join(folder, name)
  writeFileSync(`${file}.new`, text)
  renameSync(`${file}.new`, file)
  return file
}

async function issue(profile: ProfileName, subject: string) {
  const key = await createKey()
  const names = profile === 'server' || profile === 'peer' ? ['127.0.0.1'] : []
  return { certificate: await issueCertificate(authority, { profile, subject, key, names }), key: renderKey(key) }
}

async function place(profile: ProfileName, subject: string): Promise<TlsFiles> {
  const { certificate, key } = await issue(profile, subject)
  return {
    certFile: write(`${subject}.crt`, certificate.pem),
    keyFile: write(`${subject}.key`, key),
    caFile: join(folder, 'ca.crt'),
  }
}

const said: string[] = []
const log: Logger = {
  debug: () => undefined,
  info: (message) => said.push(message),
  warn: (message) => said.push(message),
  error: () => undefined,
}

async function start(files: TlsFiles, only?: 'peers' | 'machines'): Promise<HttpListener> {
  const listener = await serve(
    ({ peer }) => textResponse(200, (peer.kind === 'tcp' && peer.certificate?.commonName) || 'nobody'),
    {
      listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
      tls: { ...(await readReloadableTlsFiles(files)), ...(only && { allowedClients: only }) },
      log,
    },
  )
  toStop.push(() => listener.close(0))
  return listener
}

const longTimeout = { timeout: 30_000, interval: 50 }

it('a listener and a client go on with new certificates, without a broken connection', async () => {
  const [served, own] = [await place('server', 'server'), await place('client', 'ann')]
  const { url } = await start(served)
  const client = createHttpClient({ tls: await readReloadableTlsFiles(own) })
  toStop.push(() => client[Symbol.asyncDispose]())
  const ask = async (): Promise<string> => readText((await client.fetch({ url })).body)
  expect(await ask()).toBe('ann\n')

  const shown = async (): Promise<string> => Buffer.from((await fetchServerCertificates(url))[0] ?? []).toString('hex')
  const before = await shown()
  said.length = 0
  const [next, other] = [await issue('server', 'server'), await issue('client', 'bob')]
  // The key alone fits nothing: until its certificate has come too, the old pair stays.
  write('server.key', next.key)
  await expect.poll(() => said, longTimeout).toContain('changed certificates not used, the old ones stay')
  expect([await shown(), await ask()]).toEqual([before, 'ann\n'])
  write('server.crt', next.certificate.pem)
  await expect.poll(shown, longTimeout).not.toBe(before)

  write('ann.key', other.key)
  write('ann.crt', other.certificate.pem)
  await expect.poll(ask, longTimeout).toBe('bob\n')
})

it('a revocation list is read again if no other file has changed', async () => {
  const crlFile = write('ca.crl', (await createRevocationList(authority)).pem)
  const tls = new TlsContext(await readReloadableTlsFiles({ caFile: join(folder, 'ca.crt'), crlFile }))
  const { certificate } = await issue('client', 'ann')
  write('ca.crl', (await createRevocationList(authority, { revoked: [[certificate.serial, {}]] })).pem)
  tls.context()
  expect(tls.verifyPeer([Buffer.from(certificate.pem)], { purpose: 'client' })).toMatchObject({
    refusal: { kind: 'revoked' },
  })
})

it("only the CA in a machine's trust directory has a default revocation list", () => {
  const crlFile = write('ca.crl', '')
  expect(defaultCrlFileForCa(join(folder, 'ca.crt'))).toBeUndefined()
  write('machine.crt', '')
  expect(defaultCrlFileForCa(join(folder, 'ca.crt'))).toBe(crlFile)
  expect(defaultCrlFileForCa(join(folder, 'other.crt'))).toBeUndefined()
})

it('a revoked client is disconnected, and other clients stay connected', async () => {
  const crlFile = write('ca.crl', (await createRevocationList(authority)).pem)
  const { url } = await start({ ...(await place('server', 'server')), crlFile })
  const enter = async (subject: string) => {
    const { certificate, key } = await issue('client', subject)
    const { port } = new URL(url)
    const tls = { cert: certificate.pem, key, ca: authority.certificate.pem }
    const socket = connect({ host: '127.0.0.1', port: Number(port), ...tls })
    toStop.push(() => socket.destroy())
    const ask = async (): Promise<string> => {
      socket.write('GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
      const [answer] = await once(socket, 'data')
      return String(answer).split('\r\n\r\n')[1] ?? ''
    }
    expect(await ask()).toBe(`${subject}\n`)
    return { certificate, socket, ask }
  }
  const [ann, bob] = [await enter('ann'), await enter('bob')]
  const closed = once(ann.socket, 'close')
  write('ca.crl', (await createRevocationList(authority, { revoked: [[ann.certificate.serial, {}]] })).pem)
  await closed
  expect(await bob.ask()).toBe('bob\n')
})

it.each<['peers' | 'machines', ProfileName, string]>([
  ['peers', 'peer', 'ann'],
  ['peers', 'member', 'ann'],
  ['peers', 'agent', 'refused'],
  ['peers', 'client', 'refused'],
  ['machines', 'peer', 'ann'],
  ['machines', 'agent', 'ann'],
  ['machines', 'operator', 'refused'],
])('a listener that allows only %s decides on a certificate of the profile %s: %s', async (only, profile, answer) => {
  const { url } = await start(await place('peer', 'member'), only)
  const client = createHttpClient({ tls: await readReloadableTlsFiles(await place(profile, 'ann')) })
  toStop.push(() => client[Symbol.asyncDispose]())
  const asked = client.fetch({ url }).then(
    ({ body }) => readText(body),
    () => 'refused',
  )
  expect((await asked).trim()).toBe(answer)
})

it('a stream to a server that is revoked ends', async () => {
  const { certificate, key } = await issue('peer', 'member')
  const own = { certFile: write('member.crt', certificate.pem), keyFile: write('member.key', key) }
  const files = { ...own, caFile: join(folder, 'ca.crt') }
  const server = await serveFrameStreams({
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    tls: await readReloadableTlsFiles(files),
    protocol: 'test',
    frameBytesMax: 1024,
    receive: () => ({ kind: 'accept', onFrame: () => undefined, onClose: () => undefined }),
    answer: () => undefined,
  })
  toStop.push(() => server.close(0))
  const crlFile = write('ca.crl', (await createRevocationList(authority)).pem)
  const tls = await readReloadableTlsFiles({ ...files, crlFile })
  const closed = new Promise<void>((resolve, reject) => {
    const asked = { url: server.url, tls, protocol: 'test', headers: {}, timeoutMs: 10_000, onClose: resolve }
    openFrameStream(asked).then(async ({ kind }) => {
      expect(kind).toBe('open')
      write('ca.crl', (await createRevocationList(authority, { revoked: [[certificate.serial, {}]] })).pem)
    }, reject)
  })
  await closed
})

it('a watch at a server that is revoked ends with the next request of its client', async () => {
  const tls = await readReloadableTlsFiles(await place('server', 'server'))
  let isWatched = false
  const server = await serve(
    async ({ path, signal }) => {
      isWatched = true
      if (path === '/watch') await once(signal, 'abort')
      return textResponse(200, '')
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 }, tls },
  )
  toStop.push(() => server.close(0))
  const crlFile = write('ca.crl', (await createRevocationList(authority)).pem)
  await using client = createHttpClient({
    tls: await readReloadableTlsFiles({ ...(await place('client', 'ann')), crlFile }),
  })
  const ask = (path: string) =>
    client.fetch({ url: server.url + path, timeToHeadersMs: 120_000 }).catch((error) => error)
  const watch = ask('/watch')
  await expect.poll(() => isWatched).toBe(true)
  write(
    'ca.crl',
    (await createRevocationList(authority, { revoked: [[readCertificate(tls.cert ?? '').serial, {}]] })).pem,
  )
  await expect.poll(() => ask('/')).toHaveProperty('code', 'http/tls')
  expect(await watch).toHaveProperty('code', 'http/connection-reset')
})

it('a stream outlives the certificates and the authority with which it was made', async () => {
  const [old, next] = [authority, await createAuthority({ subject: 'next root' })]
  write('ca.crt', old.certificate.pem + next.certificate.pem)
  let frames = 0
  const server = await serveFrameStreams({
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    tls: await readReloadableTlsFiles(await place('peer', 'server')),
    protocol: 'test',
    frameBytesMax: 1024,
    receive: () => ({ kind: 'accept', onFrame: () => frames++, onClose: () => undefined }),
    answer: () => undefined,
  })
  toStop.push(() => server.close(0))
  let greetings = 0
  const count = (): number => greetings++
  subscribe('http.client.response.finish', count)
  toStop.push(() => unsubscribe('http.client.response.finish', count))
  const closed: string[] = []
  const open = async (name: string) => {
    const tls = await readReloadableTlsFiles(await place('peer', name))
    const onClose = () => closed.push(name)
    return openFrameStream({ url: server.url, tls, protocol: 'test', headers: {}, timeoutMs: 60_000, onClose })
  }
  const renew = async (name: string): Promise<void> => {
    const before = readCertificate(readFileSync(join(folder, `${name}.crt`)))
    write(`${name}.crt`, (await renewCertificate(next, before, { issuer: old.certificate })).pem)
  }
  const [stream] = [await open('renewed'), await open('forgotten')]
  await renew('renewed')
  await expect.poll(() => greetings, longTimeout).toBe(1)
  await renew('server')
  const issuer = async () => readCertificate((await fetchServerCertificates(server.url))[0] ?? '').issuer
  await expect.poll(issuer, longTimeout).toEqual(next.certificate.subject)
  write('ca.crt', next.certificate.pem)
  await expect.poll(() => greetings > 1 && closed, longTimeout).toEqual(['forgotten'])
  expect(stream.kind === 'open' && stream.sender.send([Uint8Array.of(1)])).toBe(true)
  await expect.poll(() => frames, longTimeout).toBe(1)
})
