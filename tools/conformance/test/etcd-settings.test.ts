/** The settings with which etcd's operators restrict access, as variables of a real kvd. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { get, type RequestOptions } from 'node:https'
import { join } from 'node:path'
import { createEtcdApi } from '@cluster/etcd-api'
import { createGrpcClient } from '@cluster/grpc'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { openPrograms } from './programs.ts'

const programs = openPrograms()
afterAll(() => programs[Symbol.asyncDispose]())

// Plain openssl: no certificate has an extended key usage.
beforeAll(() => {
  const script = `
    new() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $1.key -subj /CN=$1 "\${@:2}"; }
    sign() { new $1 | openssl x509 -req -CA ca.crt -CAkey ca.key -CAcreateserial -out $1.crt "\${@:2}"; }
    new ca -x509 -out ca.crt
    sign member -extfile <(echo subjectAltName=IP:127.0.0.1,DNS:member.test)
    sign other
    sign dialer
    sign server -subj /CN=member -extfile <(printf 'subjectAltName=IP:127.0.0.1\\nextendedKeyUsage=serverAuth')
    new third -x509 -CA ca.crt -CAkey ca.key -out third.crt`
  execFileSync('bash', ['-euo', 'pipefail', '-c', script], { cwd: programs.folder, stdio: 'pipe' })
})

const read = (name: string): Buffer => readFileSync(join(programs.folder, name))
const as = (name: string) => ({ cert: read(`${name}.crt`), key: read(`${name}.key`) })
const statusAt = (url: string, options: RequestOptions = {}): Promise<number | 'refused' | undefined> =>
  new Promise((resolve) => {
    const request = get(url, { ca: read('ca.crt'), agent: false, ...options }, (answer) =>
      resolve(answer.resume().statusCode),
    )
    request.on('error', () => resolve('refused'))
  })

async function spawnKvd(
  settings: Readonly<Record<string, string>>,
  scheme = 'https',
  awaited = 'listening for client requests',
) {
  const [url, peerUrl] = [`${scheme}://127.0.0.1:${await freePort()}`, `${scheme}://127.0.0.1:${await freePort()}`]
  const files = { CERT_FILE: 'member.crt', KEY_FILE: 'member.key', TRUSTED_CA_FILE: 'ca.crt' }
  const all = {
    ...Object.fromEntries(
      Object.entries(scheme === 'https' ? files : {}).flatMap(([name, file]) => [
        [name, file],
        [`PEER_${name}`, file],
      ]),
    ),
    DATA_DIR: new URL(url).port,
    ELECTION_TIMEOUT: '50000',
    LISTEN_CLIENT_URLS: url,
    ADVERTISE_CLIENT_URLS: url,
    LISTEN_PEER_URLS: peerUrl,
    INITIAL_ADVERTISE_PEER_URLS: peerUrl,
    ...settings,
  }
  const variables = Object.fromEntries(Object.entries(all).map(([name, value]) => [`ETCD_${name}`, `${value}`]))
  const kvd = programs.start('kvd', { variables })
  onTestFinished(async () => void (await kvd.stop()))
  await expect.poll(() => kvd.hasEnded() || kvd.said().includes(awaited)).toBe(true)
  const kvctl = async (words: string, endpoint = url): Promise<string> => {
    const program = programs.start(`kvctl v3 --endpoints ${endpoint} --command-timeout 60s ${words}`)
    await program.ended
    return program.said()
  }
  return { url, peerUrl, kvd, kvctl }
}

it('a CA alone demands certificates, and those of plain openssl are accepted', async () => {
  const { url, peerUrl, kvctl } = await spawnKvd({})
  for (const target of [`${url}/version`, `${peerUrl}/status`])
    expect([await statusAt(target), await statusAt(target, as('other'))]).toEqual(['refused', 200])
  expect(await statusAt(`${url}/version`, as('third'))).toBe(200)
  expect(await kvctl('--cacert ca.crt --cert other.crt --key other.key put a 1')).toBe('OK\n')
})

it.each([
  ['PEER_CERT_ALLOWED_CN', 'old,member', 'peerUrl'],
  ['PEER_CERT_ALLOWED_HOSTNAME', 'member.test', 'peerUrl'],
  ['CLIENT_CERT_ALLOWED_HOSTNAME', 'member.test', 'url'],
] as const)('ETCD_%s=%s keeps other certificates of the same CA out', async (name, value, port) => {
  const target = `${(await spawnKvd({ [name]: value }))[port]}/status`
  expect([await statusAt(target, as('member')), await statusAt(target, as('other'))]).toEqual([200, 'refused'])
})

it('a member does not talk to a peer whose name is not allowed', async () => {
  const { peerUrl } = await spawnKvd({})
  const own = `https://127.0.0.1:${await freePort()}`
  const { kvd } = await spawnKvd(
    {
      PEER_CERT_ALLOWED_CN: 'another',
      LISTEN_PEER_URLS: own,
      INITIAL_ADVERTISE_PEER_URLS: own,
      INITIAL_CLUSTER: `default=${own},peer=${peerUrl}`,
      ELECTION_TIMEOUT: '500',
    },
    'https',
    'its name is not allowed',
  )
  expect(kvd.hasEnded()).toBe(false)
})

const tls12With = (ciphers: string) => ({ maxVersion: 'TLSv1.2', ciphers }) as const

it.each([
  ['TLS_MIN_VERSION', 'TLS1.3', { minVersion: 'TLSv1.3' }, { maxVersion: 'TLSv1.2' }],
  ['TLS_MAX_VERSION', 'TLS1.2', { maxVersion: 'TLSv1.2' }, { minVersion: 'TLSv1.3' }],
  [
    'CIPHER_SUITES',
    'TLS_RSA_WITH_AES_128_CBC_SHA,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305',
    tls12With('ECDHE-ECDSA-CHACHA20-POLY1305'),
    tls12With('ECDHE-ECDSA-AES128-GCM-SHA256'),
  ],
] as const)('ETCD_%s=%s holds for clients and for members', async (name, value, allowed, other) => {
  const { url, peerUrl } = await spawnKvd({ [name]: value })
  for (const target of [`${url}/status`, `${peerUrl}/status`]) {
    expect(await statusAt(target, { ...as('member'), ...allowed })).toBe(200)
    expect(await statusAt(target, { ...as('member'), ...other })).toBe('refused')
  }
})

const json = { method: 'POST', body: '{"key": "YQ=="}' }

it('ETCD_ENABLE_GRPC_GATEWAY=false closes the gateway, and gRPC stays', async () => {
  const { url, kvctl } = await spawnKvd({ ENABLE_GRPC_GATEWAY: 'false' }, 'http')
  expect([(await fetch(`${url}/v3/kv/put`, json)).status, await kvctl('put a 1')]).toEqual([404, 'OK\n'])
})

const putV2 = async (url: string, key: string, { value = '1', headers = {} } = {}): Promise<number> =>
  (await fetch(`${url}/v2/keys/${key}`, { method: 'PUT', headers, body: new URLSearchParams({ value }) })).status

it.each([
  ['false', 401],
  ['true', 201],
])(
  'with users only in v3 and ETCD_ALLOW_ANONYMOUS_V2_WRITES=%s, an anonymous write gets %i',
  async (allows, status) => {
    const { url, kvctl } = await spawnKvd({ ALLOW_ANONYMOUS_V2_WRITES: allows }, 'http')
    await kvctl('user add root:pw')
    expect(await kvctl('auth enable')).toContain('Enabled')
    expect(await putV2(url, 'anonymous')).toBe(status)
    expect(await putV2(url, 'root', { headers: { authorization: `Basic ${btoa('root:pw')}` } })).toBe(201)
    expect((await fetch(`${url}/v2/keys/root`)).status).toBe(200)
  },
)

it('one quota covers both APIs, and a deletion makes room', async () => {
  const { url, kvd, kvctl } = await spawnKvd({ QUOTA_BACKEND_BYTES: '300000' }, 'http')
  const large = { value: 'x'.repeat(250_000) }
  expect([await putV2(url, 'a', large), await putV2(url, 'b', large)]).toEqual([201, 500])
  await expect.poll(kvd.said).toContain('because they exceed the quota')
  expect(await kvctl('alarm list')).toBe('')
  expect(await kvctl(`put c ${'x'.repeat(100_000)}`)).toContain('database space exceeded')
  await fetch(`${url}/v2/keys/a`, { method: 'DELETE' })
  expect(await putV2(url, 'b', large)).toBe(201)
})

it('one port serves http and https, and the second still demands a certificate', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const { kvctl } = await spawnKvd({ LISTEN_CLIENT_URLS: `http://${address},https://${address}` })
  const version = `https://${address}/version`
  expect([await statusAt(version), await statusAt(version, as('other'))]).toEqual(['refused', 200])
  expect((await fetch(`http://${address}/version`)).status).toBe(200)
  expect(await kvctl(`put a 1`, `http://${address}`)).toBe('OK\n')
  expect(await kvctl('--cacert ca.crt --cert other.crt --key other.key put a 1', `https://${address}`)).toBe('OK\n')
})

it('with ETCD_LISTEN_CLIENT_HTTP_URLS, each port serves only its protocol', async () => {
  const httpUrl = `http://127.0.0.1:${await freePort()}`
  const { url, kvctl } = await spawnKvd({ LISTEN_CLIENT_HTTP_URLS: httpUrl }, 'http')
  expect([await putV2(url, 'a'), await putV2(httpUrl, 'a'), await kvctl('put a 1')]).toEqual([404, 201, 'OK\n'])
  await using client = createGrpcClient({ url: httpUrl })
  await expect(createEtcdApi(client).status({})).rejects.toMatchObject({ code: 'grpc/unavailable' })
})

it('a revocation list in DER holds beyond its date, as in etcd', async () => {
  const script = `
    printf 'R\\t400101000000Z\\t200101000000Z\\t%s\\tunknown\\t/CN=other\\n' "$(openssl x509 -in other.crt -noout -serial | cut -d= -f2)" > index
    openssl ca -config <(printf '[ca]\\ndefault_ca=ca\\ndatabase=index\\ndefault_md=sha256') -gencrl -cert ca.crt -keyfile ca.key \\
      -crl_lastupdate 20200101000000Z -crl_nextupdate 20200108000000Z | openssl crl -outform DER -out old.crl`
  execFileSync('bash', ['-euo', 'pipefail', '-c', script], { cwd: programs.folder, stdio: 'pipe' })
  const version = `${(await spawnKvd({ CLIENT_CRL_FILE: 'old.crl' })).url}/version`
  expect([await statusAt(version, as('other')), await statusAt(version, as('member'))]).toEqual(['refused', 200])
})

it('kvctl logs in with a JSON Web Token, again after each change of users', async () => {
  const { url, kvctl } = await spawnKvd({ AUTH_TOKEN: 'jwt,sign-method=ES256,priv-key=ca.key,pub-key=ca.crt' }, 'http')
  await kvctl('user add root:pw')
  await kvctl('auth enable')
  const login = await fetch(`${url}/v3/auth/authenticate`, { method: 'POST', body: '{"name":"root","password":"pw"}' })
  const [, token = ''] = /"token":"(eyJ[^"]+)"/.exec(await login.text()) ?? []
  expect((await fetch(`${url}/v3/kv/put`, { ...json, headers: { authorization: token } })).status).toBe(200)
  expect(await kvctl('--user root:pw auth disable')).toContain('Disabled')
})

it("three members that dial with ETCD_PEER_CLIENT_CERT_FILE show the metrics of etcd's alerts and dashboard", async () => {
  const peerUrls = [await freePort(), await freePort(), await freePort()].map((port) => `https://127.0.0.1:${port}`)
  const start = async (at: number) => {
    const url = `http://127.0.0.1:${await freePort()}`
    return spawnKvd({
      NAME: `n${at}`,
      LISTEN_CLIENT_URLS: url,
      ADVERTISE_CLIENT_URLS: url,
      LISTEN_PEER_URLS: peerUrls[at] ?? '',
      INITIAL_ADVERTISE_PEER_URLS: peerUrls[at] ?? '',
      INITIAL_CLUSTER: peerUrls.map((one, number) => `n${number}=${one}`).join(),
      ELECTION_TIMEOUT: '2000',
      PEER_CLIENT_CERT_FILE: 'dialer.crt',
      PEER_CLIENT_KEY_FILE: 'dialer.key',
      PEER_CERT_ALLOWED_CN: 'member,dialer',
      PEER_CERT_FILE: 'server.crt',
      PEER_KEY_FILE: 'server.key',
    }).then((member) => ({ ...member, url }))
  }
  // The third member never starts.
  const members = await Promise.all([start(0), start(1)])
  await members[0].kvctl('put a 1', members[0].url)
  const names = [
    ...['disk_backend_commit', 'disk_wal_fsync'].map((name) => `etcd_${name}_duration_seconds_count`),
    ...['sent', 'received'].flatMap((way) =>
      ['client_grpc', 'peer'].map((to) => `etcd_network_${to}_${way}_bytes_total`),
    ),
    'etcd_network_peer_sent_failures_total',
    'etcd_network_peer_round_trip_time_seconds_count',
    'etcd_server_proposals_committed_total',
    'etcd_mvcc_put_total',
    'etcd_debugging_mvcc_keys_total',
    'grpc_server_handling_seconds_count',
  ]
  const namesAtZero = async (): Promise<string[]> => {
    const texts = await Promise.all(members.map(async ({ url }) => (await fetch(`${url}/metrics`)).text()))
    return names.filter((name) => !new RegExp(`^${name}(\\{.*\\})? [1-9]`, 'm').test(texts.join('\n')))
  }
  await expect.poll(namesAtZero).toEqual([])
  expect(await (await fetch(`${members[0].url}/health`)).text()).toBe('{"health":"true","reason":""}')
})
