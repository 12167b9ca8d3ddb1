/**
 * Secrets are planted wherever a program takes one, in the right way and in the wrong ways that people try. None may come
 * out: not in a log at its most talkative, an error, a command line, a metric or the audit log.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createHttpClient, type FetchRequest, readText } from '@cluster/http'
import { freePort, threeFreePorts } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { openPrograms, type Program, type ProgramInput } from './programs.ts'

const canary = 'Canary7Qz'
const withPassword = `http://root:${canary}@127.0.0.1:1`
const programs = openPrograms()
afterAll(() => programs[Symbol.asyncDispose]())

const write = (name: string, text: string): void => writeFileSync(join(programs.folder, name), text, { mode: 0o600 })
const read = (name: string): string => readFileSync(join(programs.folder, name), 'utf8')
const machine = (number: number): string => `--machine-id=${String(number).repeat(32)}`
const fleetd = (name: string): string =>
  `fleetd ${machine(1)} --verbosity=1 --unit-manager=process --process-dir=${programs.folder}/${name} --public-ip=127.0.0.1
   --etcd-request-timeout=60 --agent-ttl=120s`

/** The lines with a secret: as it is, in hexadecimal, or in base64 at any offset, as in a Basic header. */
function leaksIn(texts: readonly string[], secrets: readonly string[] = []): readonly string[] {
  const forms = [canary, ...secrets].flatMap((secret) => [
    secret,
    Buffer.from(secret).toString('hex'),
    ...[0, 1, 2].map((from) => btoa(secret.slice(from)).replace(/.?=+$/, '')),
  ])
  return texts.flatMap((text) => text.split('\n')).filter((line) => forms.some((form) => line.includes(form)))
}

async function run(line: string, exit: number, given?: ProgramInput): Promise<string> {
  const { ended, said } = programs.start(line, given)
  expect([line, await ended], said()).toEqual([line, exit])
  return said()
}

async function ask(status: number, request: FetchRequest): Promise<string> {
  await using client = createHttpClient({ tls: { insecureSkipVerify: true } })
  const answer = await client.fetch({ timeToHeadersMs: 120_000, ...request })
  const text = await readText(answer.body)
  expect([request.url, answer.status], text).toEqual([request.url, status])
  return `${answer.headers}\n${text}`
}

/** Of a daemon, and of the processes that it has started. */
const commandLinesOf = ({ pid }: Program): readonly string[] =>
  readdirSync('/proc').flatMap((entry) => {
    try {
      const isOurs = new RegExp(`^P?Pid:\\s${pid}$`, 'm').test(readFileSync(`/proc/${entry}/status`, 'utf8'))
      return isOurs ? readFileSync(`/proc/${entry}/cmdline`, 'utf8') : []
    } catch {
      // No process, or one that has ended.
      return []
    }
  })

/** A whole line from the middle of a private key. */
const partOf = (keyFile: string): string => read(keyFile).split('\n')[2] ?? ''

it('the search finds a secret in each form', () => {
  const lines = [`a ${canary}`, ...['a', 'ab', 'abc'].map((user) => `Basic ${btoa(`${user}:${canary}`)}`)]
  expect(leaksIn([...lines, 'nothing'])).toEqual(lines)
})

it('passwords of the store stay secret in kvd, kvctl, fleetd and flanneld', async () => {
  const [url, api] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const kvd = programs.start(`kvd --debug --listen-client-urls=${url} --advertise-client-urls=${url}`, {
    variables: { ETCD_ROOT_PASSWORD: canary, ETCD_ENDPOINTS: withPassword },
  })
  await expect.poll(kvd.said).toContain('listening for client requests')
  const kvctl = `kvctl --debug --timeout=60s --total-timeout=120s --endpoints=${url}`
  const as = (password: string): ProgramInput => ({
    input: `${password}\n`,
    variables: {
      ETCDCTL_USERNAME: `root:${password}`,
      FLEET_ETCD_PASSWORD: password,
      FLANNELD_ETCD_PASSWORD: password,
    },
  })
  const flanneld = `flanneld status --iface=lo --etcd-username=root --etcd-endpoints=${url}`
  const root = [['Authorization', `Basic ${btoa(`root:${canary}`)}`]] as const
  const texts = [
    await run(`${kvctl} user add root`, 0, { input: `${canary}\n` }),
    await run(`${kvctl} auth enable`, 0),
    await run(`${kvctl} user passwd root`, 0, as(canary)),
    await run(`${kvctl} get /a`, 4, as(`wrong${canary}`)),
    await run(flanneld, 1, as(`wrong${canary}`)),
    await ask(401, { url: `${url}/v2/keys/a`, headers: [['Authorization', `Basic ${btoa(`${canary}:root`)}`]] }),
    await ask(400, { url: `${url}/v2/auth/users/a`, method: 'PUT', headers: root, body: `{"password":${canary}}` }),
    await ask(200, { url: `${url}/v2/auth/users`, headers: root }),
  ]
  for (const [password, sign] of [
    [canary, /the API listens/],
    [`wrong${canary}`, /credentials|password/i],
  ] as const) {
    const daemon = programs.start(
      `${fleetd('a')} --listen=${api} --etcd-servers=${url} --etcd-username=root`,
      as(password),
    )
    await expect.poll(daemon.said).toContain('the API listens')
    await expect.poll(daemon.said).toMatch(sign)
    if (password === canary) texts.push(await vi.waitFor(() => ask(200, { url: `${api}/metrics` }), 120_000))
    texts.push(...commandLinesOf(daemon))
    await daemon.stop()
    texts.push(daemon.said())
  }
  for (const path of ['metrics', 'debug/vars', 'v2/stats/self']) texts.push(await ask(200, { url: `${url}/${path}` }))
  await kvd.stop()
  expect(kvd.said()).toContain('wrong password')
  expect(leaksIn([...texts, kvd.said()])).toEqual([])
})

it('tokens, passwords and keys of a cluster stay secret in fleetd and fleetctl', async () => {
  const [port, api] = [await threeFreePorts(), `http://127.0.0.1:${await freePort()}`]
  const [first, second] = ['--config=first.conf --dir=first', `--config=second.conf --dir=second ${machine(2)}`]
  const texts = [await run(`fleetctl cluster init 127.0.0.1 --port=${port} ${first} ${machine(1)}`, 0)]
  const socket = `unix://${programs.folder}/api.sock`
  const daemon = programs.start(`${fleetd('b')} --config=first.conf --listen=${api},${socket} --audit-log=audit.log`)
  await expect.poll(daemon.said).toMatch(/the API listens.*api\.sock/)
  const [, token = ''] = (await run(`fleetctl --endpoint=${socket} token create`, 0)).split("'")
  const auth = `fleetctl --endpoint=${socket} auth`
  await run(`${auth} grant ann admin`, 0)
  const [bearer = ''] = /\S{32,}/.exec(await run(`${auth} token ann`, 0)) ?? []
  const showing = (text: string) => ({ headers: [['Authorization', `Bearer ${text}`]] as const })
  texts.push(
    await run(`${auth} password ann`, 0, { input: `long ${canary}\nlong ${canary}\n` }),
    await run(`${auth} on`, 0),
    await ask(401, { url: `${api}/fleet/v1/units`, headers: [['Authorization', `Basic ${btoa(`${canary}:ann`)}`]] }),
    await ask(401, { url: `${api}/fleet/v1/units`, headers: [['Authorization', `Basic ${btoa(`ann:${canary}`)}`]] }),
    await run(`${auth} list --output=json`, 0),
    await run(`fleetctl cluster join ${second}`, 1, { input: token.slice(1) }),
    await run(`fleetctl cluster join ${second}`, 1, { input: token.replace(/.\.(?=[\w-]{43}$)/, '.') }),
    await run(`fleetctl cluster join ${second}`, 1, { input: token.slice(0, -43) + canary.padEnd(43, 'x') }),
    await run(`fleetctl cluster join ${token} ${second}`, 1),
    await run(`fleetctl cluster join ${second}`, 0, { input: token }),
    await ask(400, { url: `https://127.0.0.1:${port + 2}/join`, method: 'POST', body: `{"secret":${canary}}` }),
    await ask(401, { url: `${api}/fleet/v1/units?access_token=${canary}`, ...showing(canary) }),
    await ask(404, { url: `${api}/fleet/v1/units/a.service`, method: 'DELETE', ...showing(bearer) }),
    await ask(200, { url: `${api}/metrics`, ...showing(bearer) }),
    ...commandLinesOf(daemon),
  )
  await daemon.stop()
  expect(read('audit.log')).toContain('the token is not of this cluster')
  const keys = ['first/trust/machine.key', 'second/trust/machine.key'].map(partOf)
  const all = [...texts, daemon.said(), read('audit.log'), read('second.conf')]
  expect(leaksIn(all, [token.slice(-43), bearer.slice(-32), ...keys])).toEqual([])
})

it('passphrases stay secret in cactl', async () => {
  const texts = [
    await run('cactl init', 0, { variables: { CACTL_PASSPHRASE: canary } }),
    await run('cactl crl', 1, { variables: { CACTL_PASSPHRASE: `wrong${canary}` } }),
  ]
  expect(leaksIn(texts)).toEqual([])
})

beforeAll(() => {
  write('broken.key', `-----BEGIN PRIVATE KEY-----\n${canary}\n-----END PRIVATE KEY-----\n`)
  write('no-sign.conf', `etcd_password ${canary}\nagent_ttl = never\n`)
  write('open-quote.conf', `etcd_password = "${canary}\nagent_ttl = never\n`)
  write('typo.conf', `etcd_pasword = ${canary}\nagent_ttl = never\n`)
  const users = `users:\n  - name: ann\n    passwd: ${canary}\n`
  const files = `write_files:\n  - path: /etc/a.key\n    permissions: '0600'\n    content: ${canary}\n`
  write('good.yaml', `#cloud-config\n${users}${files}coreos:\n  flannel:\n    etcd_password: ${canary}\n`)
  write('bad.yaml', `#cloud-config\n${files}    encoding: gzip\n${users.replace(canary, `[${canary}]`)}`)
})

it.each([
  `cactl init --passphrase=${canary}`,
  'cactl inspect broken.key',
  'cloudinit --dry-run --from-file=good.yaml',
  'cloudinit --validate --from-file=bad.yaml',
  `cloudinit --dry-run --from-url=${withPassword}`,
  `flanneld status --iface=lo --etcd-endpoints=${withPassword}`,
  `flanneld --etcd-pasword=${canary}`,
  `fleetctl --endpoint=${withPassword} list-units`,
  `fleetctl --driver=etcd --endpoint=${withPassword} list-units`,
  'fleetctl --endpoint=https://127.0.0.1:1 --token-file=broken.key list-units',
  'fleetctl --endpoint=https://127.0.0.1:1 --cert-file=broken.key --key-file=broken.key list-units',
  'fleetd --config=no-sign.conf',
  'fleetd --config=open-quote.conf',
  'fleetd --config=typo.conf',
  `fleetd --etcd-pasword=${canary}`,
  `kvctl --debug --endpoints=${withPassword} ls`,
  `kvctl --usernam=root:${canary} ls`,
  'kvd --cert-file=broken.key --key-file=broken.key --listen-client-urls=https://127.0.0.1:1 --advertise-client-urls=https://127.0.0.1:1',
])('%s does not repeat the secret', async (line) => {
  const { ended, said } = programs.start(line)
  await ended
  expect(said()).not.toMatch(/^$|MODULE_NOT_FOUND/)
  expect(leaksIn([said()])).toEqual([])
})
