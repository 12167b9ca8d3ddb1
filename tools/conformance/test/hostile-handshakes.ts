/**
 * Handshakes that must be refused, and the careless client and server that try them. The table of all that can be wrong with a
 * certificate is in libs/pki/test/hostile-certificates.test.ts; these are the cases that come over the wire.
 */
import { generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request } from 'node:https'
import { connect, type TlsOptions as NodeTls } from 'node:tls'
import {
  type Certificate,
  createAuthority,
  createIntermediate,
  createKey,
  createRevocationList,
  renderKey,
  type TlsKeyPurpose,
} from '@cluster/pki'
import {
  type AnyCertificate,
  anyCertificate,
  anyCertificateDer,
  anyDnsNames,
  anyExtension,
  anyNames,
  endlessPurpose,
  extension,
  integer,
  md5,
  negativeKey,
  sha1,
  unparsedCertificate,
} from '@cluster/pki/support/any-certificate'
import { onTestFinished } from 'vitest'

const now = new Date()
const key = await createKey()
const rsaKey = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey
const shortRsaKey = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey
const lowExponentKey = generateKeyPairSync('rsa', { modulusLength: 2048, publicExponent: 3 }).privateKey
const p224Key = generateKeyPairSync('ec', { namedCurve: 'secp224r1' }).privateKey
const explicitCurveKey = generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' }).publicKey.export(
  { type: 'spki', format: 'der' },
)
const root = await createAuthority({ subject: 'example root' })
const middle = await createIntermediate(root, { subject: 'example issuing' })
const namesake = await createAuthority({ subject: 'example root' })
const lists = await Promise.all([root, middle].map((issuer) => createRevocationList(issuer, { revoked: [['0d', {}]] })))
/** What each of our sides trusts. */
export const trusted = { ca: root.certificate.pem, crl: lists.map(({ pem }) => pem).join('') }

type Shown = { readonly chain: readonly Pick<Certificate, 'pem'>[]; readonly key?: KeyObject | undefined }

const rights = (purpose: TlsKeyPurpose): readonly Buffer[] => [
  extension.basicConstraints(undefined),
  extension.keyUsage(['digitalSignature']),
  extension.extKeyUsage([purpose]),
  anyNames('127.0.0.1', 'localhost'),
]
const leaf = (purpose: TlsKeyPurpose, change: Partial<AnyCertificate> = {}): Shown => ({
  chain: [
    unparsedCertificate({ key, issuer: middle, extensions: rights(purpose), now, ...change }),
    middle.certificate,
  ],
  key: change.key,
})
const leafWith = (purpose: TlsKeyPurpose, index: number, ...extensions: readonly Buffer[]): Shown =>
  leaf(purpose, { extensions: rights(purpose).toSpliced(index, 1, ...extensions) })
/** A leaf of an authority under the root that is wrong in one thing. */
const below = (
  purpose: TlsKeyPurpose,
  extensions: readonly Buffer[],
  change: Partial<AnyCertificate> = {},
  ofLeaf: Partial<AnyCertificate> = {},
): Shown => {
  const certificate = unparsedCertificate({ subject: 'odd', key, issuer: root, extensions, now, ...change })
  const issuer = { certificate, key: change.key ?? key }
  return { chain: [...leaf(purpose, { issuer, ...ofLeaf }).chain.slice(0, 1), certificate] }
}
const authorityRights = (): readonly Buffer[] => [extension.basicConstraints({}), extension.keyUsage(['certSign'])]
export const pair = ({ chain, key: own = key }: Shown) => ({
  cert: chain.map(({ pem }) => pem).join(''),
  key: renderKey(own),
})
const other = (purpose: TlsKeyPurpose): TlsKeyPurpose => (purpose === 'server' ? 'client' : 'server')

/** Good certificates. */
export const ours = {
  server: pair(leaf('server')),
  client: pair(leaf('client')),
  peer: pair(leafWith('server', 2, extension.extKeyUsage(['server', 'client']))),
}

/** A leaf below so many authorities, the first of which the root has issued. */
function deep(purpose: TlsKeyPurpose, count: number): Shown {
  const chain: Certificate[] = []
  let issuer: AnyCertificate['issuer'] = root
  for (let level = 0; level < count; level += 1) {
    const certificate = anyCertificate({ subject: `level ${level}`, key, issuer, extensions: authorityRights(), now })
    chain.unshift(certificate)
    issuer = { certificate, key }
  }
  return { chain: [...leaf(purpose, { issuer }).chain.slice(0, 1), ...chain] }
}

/** A stranger's leaf, and an issuer whose key is the point at infinity of P-256. */
export function belowInfinity() {
  const keyDer = Buffer.from('3019301306072a8648ce3d020106082a8648ce3d03010703020000', 'hex')
  const issuer = { subject: 'odd', key, issuer: { key }, extensions: authorityRights(), now }
  const own = pair({
    chain: leaf('client', { issuer: { certificate: anyCertificate(issuer), key } }).chain.slice(0, 1),
  })
  return { ...own, cert: `${own.cert}${new X509Certificate(anyCertificateDer({ ...issuer, keyDer }))}` }
}

/** A stranger's chain that names our root, with a DSA key that is a negative number. */
export const belowNegativeKey = () =>
  pair(
    below('client', authorityRights(), { keyDer: negativeKey, issuer: namesake, algorithm: sha1 }, { algorithm: sha1 }),
  )

const endless = (subject: string): string => {
  const extensions = [...authorityRights(), endlessPurpose]
  return String(new X509Certificate(anyCertificateDer({ subject, key, issuer: { key }, extensions, now })))
}
const ofRoot = pair({ chain: leaf('server', { issuer: root }).chain.slice(0, 1) })
/** Node 20 crashes when it describes a certificate with a purpose of 3,000 bytes. */
export const withEndlessPurpose = {
  stranger: { ...ofRoot, cert: endless('stranger') },
  /** A good certificate, followed by one that only has the name of its issuer. */
  issuer: { ...ofRoot, cert: ofRoot.cert + endless('example root') },
}

/** TLS 1.3 has no signature for this key, so it cannot even be shown there. */
export const withP224 = (side: TlsKeyPurpose): NodeTls => ({
  ...pair(leaf(side, { key: p224Key })),
  maxVersion: 'TLSv1.2',
  ecdhCurve: 'P-256:P-224',
})

/** For both sides: what is shown, the reason in the log of a listener, and what a client says. */
export const refusedByAll: readonly [string, string | RegExp, RegExp, (purpose: TlsKeyPurpose) => Shown][] = [
  ['expired', 'expired client certificate', /expired/i, (side) => leaf(side, { from: -30, until: -1 })],
  [
    'not yet valid',
    'client certificate that is not valid yet',
    /not yet valid/i,
    (side) => leaf(side, { from: 1, until: 90 }),
  ],
  [
    'of an expired authority',
    'expired client certificate',
    /expired/i,
    (side) => below(side, authorityRights(), { from: -30, until: -1 }),
  ],
  [
    'signed by itself',
    'client certificate of another authority',
    /self.signed/i,
    (side) => ({ chain: leaf(side, { issuer: { key } }).chain.slice(0, 1) }),
  ],
  [
    'without its issuer',
    'client certificate of another authority',
    /unable to verify/i,
    (side) => ({ chain: leaf(side).chain.slice(0, 1) }),
  ],
  [
    'of a stranger with the name of our authority',
    'client certificate of another authority',
    /signature failure|unable to/i,
    (side) => ({ chain: leaf(side, { issuer: namesake }).chain.slice(0, 1) }),
  ],
  ['below more authorities than the root allows', /not acceptable/, /path length/i, (side) => deep(side, 2)],
  ['below twenty authorities', 'handshake that is too large', /more than 8 certificates/, (side) => deep(side, 20)],
  [
    'of an authority that may not sign',
    /not acceptable/,
    /invalid CA|certificate signing|purpose/i,
    (side) => below(side, [extension.basicConstraints({}), extension.keyUsage(['crlSign'])]),
  ],
  [
    'of a revoked authority',
    'revoked client certificate',
    /was revoked/,
    (side) => below(side, authorityRights(), { serial: integer(13) }),
  ],
  ['for the other side', 'certificate that is not for clients', /purpose|is not for a/i, (side) => leaf(other(side))],
  ['without a purpose', 'certificate that is not for clients', /is not for a/, (side) => leafWith(side, 2)],
  [
    'for any purpose',
    'certificate that is not for clients',
    /purpose|is not for a/,
    (side) => leafWith(side, 2, anyExtension('2.5.29.37', Buffer.from('30060604551d2500', 'hex'))),
  ],
  [
    'of an authority',
    /not for clients/,
    /is an authority|purpose/,
    (side) => leafWith(side, 0, extension.basicConstraints({})),
  ],
  ['issued by a server', /not acceptable/, /invalid CA|certificate signing/i, (side) => below(side, rights('server'))],
  [
    'outside the names of its authority',
    /not acceptable/,
    /permitted subtree|may not issue/i,
    (side) =>
      below(side, [...authorityRights(), extension.nameConstraints({ permitted: ['10.0.0.0/8'], excluded: [] })]),
  ],
  [
    'with a rule that nobody knows',
    /not acceptable/,
    /unhandled critical|must be obeyed/i,
    (side) => leaf(side, { extensions: [...rights(side), anyExtension('1.2.3.4', Buffer.of(5, 0), true)] }),
  ],
  [
    'with an RSA key of 1024 bits',
    'client certificate with a weak key',
    /weak key|too small/i,
    (side) => leaf(side, { key: shortRsaKey }),
  ],
  [
    'with the RSA exponent 3',
    'client certificate with a weak key',
    /weak key/,
    (side) => leaf(side, { key: lowExponentKey }),
  ],
  ['signed with SHA-1', /weak|ca md/i, /broken|too weak/i, (side) => leaf(side, { algorithm: sha1 })],
  [
    'signed with MD5',
    'client certificate with a weak signature',
    /broken|too weak/i,
    (side) => below(side, authorityRights(), { key: rsaKey }, { algorithm: md5 }),
  ],
  [
    'of an authority with a P-224 key',
    'client certificate with a weak key',
    /not P-256, P-384 or P-521/,
    (side) => below(side, authorityRights(), { key: p224Key }),
  ],
  [
    'of an authority whose curve has no name',
    'client certificate with a weak key',
    /curve that has no name/,
    (side) => below(side, authorityRights(), { keyDer: explicitCurveKey }),
  ],
  ['revoked', 'revoked client certificate', /was revoked/, (side) => leaf(side, { serial: integer(13) })],
  [
    'of an authority without a revocation list',
    'no current revocation list',
    /no revocation list/,
    (side) => below(side, authorityRights()),
  ],
]

type ServerCase = readonly [what: string, said: RegExp, make: () => Shown]

const misnamed = (what: string, ...names: readonly Buffer[]): ServerCase => [
  what,
  /is not for 127\.0\.0\.1|does not match/,
  () => leaf('server', { subject: '127.0.0.1', extensions: [...rights('server').slice(0, 3), ...names] }),
]

export const refusedByClients: readonly ServerCase[] = [
  ...refusedByAll.map(([what, , said, make]): ServerCase => [what, said, () => make('server')]),
  misnamed('for another address', anyNames('127.0.0.2')),
  misnamed('for the same address in IPv6', anyNames('::1')),
  misnamed('with its name in the common name only'),
  misnamed('with its address as a DNS name', anyDnsNames('127.0.0.1')),
  misnamed('with * for an address', anyDnsNames('*.0.0.1')),
]

/** What is spoken, and the reason in the log of a listener. */
export const oldProtocols: readonly [string, string, NodeTls][] = [
  ['TLS 1.0', 'TLS before 1.2', { minVersion: 'TLSv1', maxVersion: 'TLSv1' }],
  ['TLS 1.1', 'TLS before 1.2', { minVersion: 'TLSv1', maxVersion: 'TLSv1.1' }],
  [
    'a cipher without forward secrecy',
    'only ciphers that are not safe',
    { maxVersion: 'TLSv1.2', ciphers: 'AES128-SHA@SECLEVEL=0' },
  ],
  ['HTTP/3 alone', 'only protocols other than HTTP/1.1', { ALPNProtocols: ['h3'] }],
]

/** Refused by a listener without gRPC. */
export const http2Alone: (typeof oldProtocols)[number] = [
  'HTTP/2 alone',
  'only protocols other than HTTP/1.1',
  { ALPNProtocols: ['h2'] },
]

/** Takes keys that a decent program refuses to load. */
const careless: NodeTls = { ciphers: 'DEFAULT@SECLEVEL=0' }

/** Asks with any certificate: what it says, or `refused`. */
export async function knock(url: string, tls: NodeTls): Promise<string> {
  const asked = request(url, { ...careless, ...tls, ca: trusted.ca, agent: false })
  asked.end()
  try {
    const [answer] = await once(asked, 'response')
    const [text] = await once(answer, 'data')
    return String(text).trim()
  } catch {
    return 'refused'
  }
}

/** Asks a listener for a second handshake on one connection: the code of the error, or `done`. */
export async function renegotiate(url: string): Promise<unknown> {
  const port = Number(new URL(url).port)
  const socket = connect({ host: '127.0.0.1', port, ...ours.peer, ca: trusted.ca, maxVersion: 'TLSv1.2' }).resume()
  await once(socket, 'secureConnect')
  return await new Promise((resolve) => {
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code))
    socket.renegotiate({}, (error) => resolve(error ?? 'done'))
  }).finally(() => socket.destroy())
}

/** A server with any certificate, which counts what it is asked. It stops with the test. */
export async function startHostile(tls: NodeTls) {
  let requests = 0
  const server = createServer({ ...careless, ALPNProtocols: ['h2', 'http/1.1'], ...tls }, (_, answer) =>
    answer.writeHead(503).end(),
  ).listen(0, '127.0.0.1')
  // Whatever a client has sent counts, also if it is no HTTP/1.1.
  server.on('secureConnection', (socket) => socket.once('data', () => requests++))
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  return { url: `https://127.0.0.1:${port}`, requests: () => requests, server }
}
