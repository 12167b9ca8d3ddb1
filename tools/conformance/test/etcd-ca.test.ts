/**
 * The way to a secure store that etcd's users know, typed word by word: `cactl` under the name `etcd-ca`, a store with
 * TLS, then one that wants client certificates, then users and roles. And the same certificates for fleet's API.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { freePort } from '@cluster/testing/support/free-port'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createHost, type Host } from './guide.ts'

const hasEtcdctl = spawnSync('etcdctl', ['version']).status === 0

let host: Host
let url: string
beforeEach(async () => {
  host = await createHost()
  const programs = { 'etcd-ca': 'cactl/dist/cactl', fleetd: 'fleetd/dist/fleetd', fleetctl: 'fleetctl/dist/fleetctl' }
  for (const [name, file] of Object.entries(programs)) {
    symlinkSync(resolve(import.meta.dirname, `../../../apps/${file}.cjs`), join(host.folder, 'bin', name))
  }
  url = `https://127.0.0.1:${await freePort()}`
})
afterEach(() => host[Symbol.asyncDispose]())

async function done(script: string): Promise<string> {
  const { exit, stdout, stderr } = await host.run(script, { TLS_URL: url })
  expect({ exit, stderr }).toEqual({ exit: 0, stderr: '' })
  return stdout
}

const refused = async (script: string): Promise<string> => {
  const { exit, stdout, stderr } = await host.run(script, { TLS_URL: url })
  expect({ isRefused: exit !== 0, stdout }).toEqual({ isRefused: true, stdout: '' })
  return stderr
}

/** Writes the settings of the store, as a drop-in of its unit does, and starts it with them. */
const startWith = (settings: readonly string[]): Promise<string> => {
  const urls = [`ETCD_LISTEN_CLIENT_URLS=${url}`, `ETCD_ADVERTISE_CLIENT_URLS=${url}`]
  const lines = [`ETCD_DATA_DIR=${host.dataDirectory}`, ...urls, ...settings]
  writeFileSync(join(host.folder, 'environment-file'), `${lines.join('\n')}\n`)
  return done('systemctl restart kvd')
}

const certificates = `
etcd-ca init
etcd-ca new-cert -ip 127.0.0.1 core-01
etcd-ca sign core-01
etcd-ca chain core-01 > chain.pem
etcd-ca export --insecure core-01 | tar xvf -
etcd-ca chain > ca.crt
`
let issued: { readonly output: string; readonly files: readonly (readonly [string, Buffer])[] } | undefined

/** Types `certificates` on the first host, and copies the files to later ones. Returns what the commands printed. */
async function provideCertificates(): Promise<string> {
  const names = ['chain.pem', 'ca.crt', 'core-01.crt', 'core-01.key.insecure']
  issued ??= {
    output: await done(certificates),
    files: names.map((name) => [name, readFileSync(join(host.folder, name))]),
  }
  for (const [name, content] of issued.files) writeFileSync(join(host.folder, name), content, { mode: 0o600 })
  return issued.output
}

/** As in the drop-in for etcd2 in CoreOS's cloud-configs, for files in `folder`. */
const secured = (folder: string): readonly string[] => [
  'ETCD_NAME=core-01',
  'ETCD_VERBOSE=1',
  'ETCD_CLIENT_CERT_AUTH=1',
  `ETCD_TRUSTED_CA_FILE=${folder}/ca.crt`,
  `ETCD_CERT_FILE=${folder}/core-01.crt`,
  `ETCD_KEY_FILE=${folder}/core-01.key.insecure`,
]
// A busy machine takes its time.
const timeoutFlags = '--timeout 60s --total-timeout 120s'
const pair = '--cert-file core-01.crt --key-file core-01.key.insecure --ca-file ca.crt'
const curlPair = '--cert core-01.crt --key core-01.key.insecure --cacert ca.crt'

describe('the way of etcd-ca', () => {
  it('leads to certificates, and to a store with TLS for curl, etcdctl and kvctl', async () => {
    expect(await provideCertificates()).toBe(
      [
        'Created ca/key\nCreated ca/crt\nCreated core-01/key\nCreated core-01/csr\n',
        'Created core-01/crt from core-01/csr signed by ca/key\ncore-01.crt\ncore-01.key.insecure\n',
      ].join(''),
    )
    expect(readFileSync(join(host.folder, 'chain.pem'), 'utf8').match(/BEGIN CERTIFICATE/g)).toHaveLength(2)
    await startWith(secured('.').filter((line) => /CERT_FILE|KEY_FILE|NAME/.test(line)))
    expect(await done('curl -sf --cacert ca.crt "$TLS_URL/v2/keys/foo" -XPUT -d value=bar')).toContain('"value":"bar"')
    expect(await done(`kvctl ${timeoutFlags} --endpoints "$TLS_URL" --ca-file ca.crt get /foo`)).toBe('bar\n')
    if (hasEtcdctl)
      expect(await done(`ETCDCTL_API=2 etcdctl ${timeoutFlags} --endpoints "$TLS_URL" --ca-file ca.crt get /foo`)).toBe(
        'bar\n',
      )
    // Whoever does not trust the authority does not talk to the store.
    await refused('curl -sf "$TLS_URL/v2/keys/foo"')
  })

  it('leads to a store that takes only clients with a certificate, with users and roles', async () => {
    await provideCertificates()
    await startWith(secured(host.folder))
    const kvctl = `kvctl ${timeoutFlags} --endpoints "$TLS_URL" ${pair}`
    expect(await done(`curl -sf ${curlPair} "$TLS_URL/v2/keys/foo" -XPUT -d value=bar`)).toContain('"value":"bar"')
    expect(await done(`${kvctl} get /foo`)).toBe('bar\n')
    if (hasEtcdctl)
      expect(await done(`ETCDCTL_API=2 etcdctl ${timeoutFlags} --endpoints "$TLS_URL" ${pair} get /foo`)).toBe('bar\n')
    await refused('curl -sf --cacert ca.crt "$TLS_URL/v2/keys/foo"')
    const remedy = 'the server may want another client certificate, or one at all (--cert-file, --key-file)'
    expect(await refused(`kvctl ${timeoutFlags} --endpoints "$TLS_URL" --ca-file ca.crt get /foo`)).toContain(remedy)
    expect(host.journal()).toContain('no client certificate')

    await done(`
      printf 'r00t\\n' | ${kvctl} user add root
      ${kvctl} auth enable
      export ETCDCTL_USERNAME=root:r00t
      ${kvctl} role add deploy
      ${kvctl} role grant deploy --path '/app/*' --readwrite
      printf 'd3ploy\\n' | ${kvctl} user add ann
      ${kvctl} user grant ann --roles deploy
      ${kvctl} role revoke guest --path '/*' --readwrite
    `)
    expect(await done(`${kvctl} -u ann:d3ploy set /app/version 7`)).toBe('7\n')
    expect(await refused(`${kvctl} -u ann:d3ploy set /foo 7`)).toContain('Insufficient credentials')
    expect(await refused(`${kvctl} get /app/version`)).toContain('Insufficient credentials')
  })
})

it('kvd takes certificates that OpenSSL made', async () => {
  await done(`exec 2> /dev/null
    openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=ca -keyout ca.key -out ca.crt
    for use in server client; do
      openssl req -newkey rsa:2048 -nodes -subj /CN=$use -keyout $use.key -out $use.csr
      printf 'subjectAltName=IP:127.0.0.1\\nextendedKeyUsage=%sAuth\\n' $use > $use.ext
      openssl x509 -req -in $use.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 30 -extfile $use.ext -out $use.crt
    done`)
  const files = ['TRUSTED_CA_FILE=ca.crt', 'CERT_FILE=server.crt', 'KEY_FILE=server.key', 'CLIENT_CERT_AUTH=true']
  await startWith(files.map((setting) => `ETCD_${setting}`))
  const as = (use: string): string =>
    `kvctl ${timeoutFlags} --endpoints "$TLS_URL" --cert-file ${use}.crt --key-file ${use}.key --ca-file ca.crt`
  expect(await done(`${as('client')} set /a b`)).toBe('b\n')
  // A server's certificate lets nobody in as a client.
  await refused(`${as('server')} get /a`)
  await expect.poll(host.journal).toMatch(/certificate that is not for clients.*subject=.*CN=server/)
})

it('members of kvd talk to each other over TLS, with our certificates and with their own', async () => {
  await provideCertificates()
  const ports = await Promise.all(Array.from({ length: 4 }, () => freePort()))
  const secure = [
    'cert-file=core-01.crt',
    'key-file=core-01.key.insecure',
    'trusted-ca-file=ca.crt',
    'client-cert-auth',
  ]
  for (const [at, flags] of [secure.map((flag) => `--peer-${flag}`), ['--peer-auto-tls']].entries()) {
    const peers = ports.slice(0, 2).map((port, member) => `n${member}=https://127.0.0.1:${port}`)
    const clients = ports.slice(2).map((port) => `https://127.0.0.1:${port}`)
    const start = clients.map((client, member) => {
      const peer = peers[member]?.slice(3)
      return `kvd --name n${member} --data-dir c${at}-${member} --auto-tls --initial-cluster ${peers.join()} \\
        --listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer} ${flags.join(' ')} \\
        --listen-client-urls ${client} --advertise-client-urls ${client} > c${at}-${member}.log 2>&1 &
        started="$started $!"`
    })
    // What one member was told, another one knows: it came over the wire between them.
    const told = await done(`
      started=
      trap 'kill $started; wait' EXIT
      ${start.join('\n')}
      ask() { kvctl ${timeoutFlags} --no-sync --endpoints "$1" --ca-file "c${at}-$2-tls/client/cert.pem" "\${@:3}"; }
      for log in c${at}-{0,1}.log; do
        until grep -sq 'listening for client requests' $log; do kill -0 $started; sleep 0.2; done
      done
      until ask ${clients[0]} 0 set /over tls > /dev/null 2>&1; do kill -0 $started; sleep 0.1; done
      until ask ${clients[1]} 1 get --quorum /over 2> /dev/null; do kill -0 $started; sleep 0.1; done
    `)
    expect(told).toBe('tls\n')
  }
})

it("fleet's API is there over https for who has a certificate", async () => {
  await provideCertificates()
  const fleetd = `fleetd --unit-manager=process --process-dir="$HOST/process" --state-dir=state --store-dir=store \
    --public-ip=127.0.0.1 --api-certfile=core-01.crt --api-keyfile=core-01.key.insecure`
  // Without certificates of clients the store does not go to the network.
  const open = await host.run(`${fleetd} --listen=unix://"$HOST"/api.sock --store-listen=https://0.0.0.0:0`)
  expect(open).toMatchObject({ exit: 1, stderr: expect.stringContaining('can be reached from the network') })
  const listed = await done(
    `
    ${fleetd} --listen="$TLS_URL" --api-cafile=ca.crt --store-listen="$STORE_URL" > fleetd.log 2>&1 &
    trap "kill $!; wait" EXIT
    until grep -sq 'the API listens' fleetd.log; do kill -0 $!; sleep 0.05; done
    until curl -s ${curlPair} "$TLS_URL/fleet/v1/machines" | grep primaryIP > /dev/null; do kill -0 $!; sleep 0.2; done
    until fleetctl --endpoint "$TLS_URL" ${pair} list-machines --no-legend --fields=ip 2> early | grep .; do kill -0 $!; done
    ! fleetctl --endpoint "$TLS_URL" --ca-file ca.crt list-machines > refused 2>&1
    ! fleetctl --ca-file ca.crt doctor tls "$TLS_URL" > diagnosis
    fleetctl ${pair} doctor tls "$TLS_URL" | tail -n 1
    until grep -m 1 -o 'no client certificate' fleetd.log; do kill -0 $!; sleep 0.05; done
    ! curl -s --cacert ca.crt "$STORE_URL/version"
    curl -s ${curlPair} "$STORE_URL/v2/keys/_coreos.com" | grep -o '"key":"/_coreos.com"'
  `.replaceAll('$STORE_URL', `https://127.0.0.1:${await freePort()}`),
  )
  expect(listed).toBe('127.0.0.1\nThe connection works.\nno client certificate\n"key":"/_coreos.com"\n')
  expect(readFileSync(join(host.folder, 'refused'), 'utf8')).toContain('--cert-file')
  const diagnosis = readFileSync(join(host.folder, 'diagnosis'), 'utf8')
  expect(diagnosis).toMatch(
    /^https:\S+ shows .*CN=core-01, issued by .*\nerror: .*wants a certificate of its clients\n/,
  )
})
