/** Somebody has the certificate and key of an agent. Real fleetds, and the table of docs/security.md. The tests are one story. */
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { freePort, threeFreePorts } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { makeLocalFolder, takeDownLocal } from '../src/local-cluster.ts'
import { unixRequest } from '../src/unix-http.ts'
import { idOf, machineIn } from './token-machine.ts'

const folder = makeLocalFolder()
const [member, worker] = [machineIn(folder, 1), machineIn(folder, 2)]
const [storePort, apiPort] = [await threeFreePorts(), await freePort()]
const timeoutFlags = ['--agent-ttl', '60s', '--etcd-request-timeout', '60']
const startWorker = () => worker.start(...timeoutFlags, '--public-ip', '127.0.0.2')
let stopWorker: () => Promise<void>

/** Asks with the certificate of a machine. The path is sent as it is. */
function clientOf({ home }: typeof member) {
  const file = (name: string): Buffer => readFileSync(join(home, 'trust', name))
  const agent = new Agent({ keepAlive: true, ca: file('ca.crt'), cert: file('machine.crt'), key: file('machine.key') })
  return (method: string, path: string, body = '', more: { port?: number; auth?: string } = {}) =>
    new Promise<{ status: number | undefined; body: string }>((resolve, reject) => {
      const headers = {
        'content-type': body.startsWith('{') ? 'application/json' : 'application/x-www-form-urlencoded',
      }
      const options = { agent, host: '127.0.0.1', port: storePort, method, path: spelled(path), headers, ...more }
      request(options, (answer) =>
        text(answer).then((said) => resolve({ status: answer.statusCode, body: said }), reject),
      )
        .on('error', reject)
        .end(body)
    })
}
let owner: ReturnType<typeof clientOf>
let thief: ReturnType<typeof clientOf>

/** From the words of the guide to a path. `db.service` runs on the other machine. */
const spelled = (path: string): string =>
  path
    .replace(/^FLEET/, '/v2/keys/_coreos.com/fleet')
    .replace(/^OVERLAY/, '/v2/keys/coreos.com/network')
    .replace(/^\/app/, '/v2/keys/app')
    .replace(/\bID\b/, idOf(2))
    .replace('OTHER', idOf(1))
    .replace('*', 'db.service')

const statusOf = async (...asked: Parameters<typeof thief>) => (await thief(...asked)).status
const tokenOf = async (...flags: string[]) =>
  (await member.fleetctl(['token', 'create', ...flags])).stdout.split("'")[1]
const refusals = (): readonly object[] =>
  readFileSync(join(member.home, 'audit.log'), 'utf8')
    .split('\n')
    .flatMap((line) => (line.includes('"status":401') ? [JSON.parse(line)] : []))

beforeAll(async () => {
  await member.fleetctl(['cluster', 'init', '127.0.0.1', '--port', String(storePort), ...member.machineId])
  member.start(
    ...timeoutFlags,
    '--public-ip',
    '127.0.0.1',
    '--listen',
    `unix://${member.socket},https://127.0.0.1:${apiPort}`,
  )
  await member.lists(1)
  await worker.fleetctl(['cluster', 'join', '127.0.0.2', ...worker.machineId], await tokenOf())
  stopWorker = startWorker()
  await worker.lists(2)
  owner = clientOf(member)
  thief = clientOf(worker)
})
afterAll(() => takeDownLocal(folder))

it('an honest agent runs its unit and gives its log without a refusal', async () => {
  const files = ['db', 'web'].map((name, at) => {
    const file = join(folder, `${name}.service`)
    const command = `/bin/sh -c "echo hello ${name}; exec sleep 1000"`
    writeFileSync(file, `[Service]\nExecStart=${command}\n[X-Fleet]\nMachineID=${idOf(at + 1)}\n`)
    return file
  })
  expect(await member.fleetctl(['start', ...files])).toMatchObject({ exit: 0 })
  const log = async () => (await unixRequest(member.socket, { path: '/fleet/v1/units/web.service/log' })).text
  await expect.poll(log).toContain('hello web')
  await expect.poll(async () => (await owner('GET', 'FLEET-trust/machines/ID')).status).toBe(200)
  expect((await worker.fleetctl(['status'])).stdout).toContain('2 machines')
  expect(refusals()).toEqual([])
})

it('fleetctl on an agent says where to change units and to read logs', async () => {
  expect((await worker.fleetctl(['journal', '--ssh-port=1', 'db.service'])).stderr).toContain('only an agent')
  expect(await worker.fleetctl(['stop', 'db.service'])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('run the command on a machine that keeps the store'),
  })
})

const writes = [
  ...['', '&ttl=5', '&ttl=5&prevExist=false', '&ttl=5&prevExist=true'].map((more) => [
    'PUT',
    '',
    `value=${idOf(2)}${more}`,
  ]),
  ['PUT', `?value=${idOf(2)}&ttl=5&prevValue=${idOf(1)}`],
  ['PUT', '?refresh=true&ttl=1'],
  ['PUT', '?dir=true&ttl=1'],
  ['PUT', '?dir=true&ttl=1&prevExist=true'],
  ['POST', '', 'value=x&ttl=5'],
  ...['', '/', '?dir=true', '?recursive=true', `?prevValue=${idOf(1)}`].map((query) => ['DELETE', query]),
] as const
const reads = ['', '/', '?recursive=true', '?quorum=true', '?wait=true&waitIndex=1', '?wait=1&stream=1&recursive=1']
  .flatMap((query) => [['GET', query]])
  .concat([['HEAD', '']])

const guide = readFileSync(join(import.meta.dirname, '../../../docs/security.md'), 'utf8')
const [, table = ''] = /\| A stolen agent cannot .*\n.*\n((?:.+\n)+)/.exec(guide) ?? []

it.each(
  table
    .trim()
    .split('\n')
    .map((row) => row.split(/ ?\| ?/).slice(1, 3)),
)('a thief cannot %s', async (what, cell) => {
  for (const key of cell.replaceAll('`', '').split(', ')) {
    const parts = spelled(key).split('/')
    // The key, and every directory above it.
    for (let depth = parts.length; depth >= 3; depth--) {
      for (const [method = '', query, body] of what.startsWith('read') ? [...writes, ...reads] : writes) {
        const path = `${parts.slice(0, depth).join('/')}${query}`
        const status = await statusOf(method, path, body)
        // It may replace and release its own claim, and has none.
        const expected = /\/claims\/db.service\/0+2\b/.test(path) && status === 404 ? 404 : 401
        expect(status, `${method} ${path} ${body}`).toBe(expected)
      }
    }
  }
})

it('refusals are in the audit log', () => {
  expect(refusals()[0]).toMatchObject({
    user: `fleetd on ${idOf(2)}`,
    method: 'PUT',
    path: spelled('FLEET/unit/*'),
    rule: 'an agent may not put this key',
  })
})

it.each([
  ['FLEET/states/x/ID?ttl=300', 201],
  ['FLEET/states/x/ID', 401],
  ['FLEET/states/x/ID?ttl=301', 401],
  ['FLEET/states/x/ID?ttl=&prevExist=true', 401],
  ['FLEET/states/x/ID?ttl=301&refresh=true', 401],
  ['FLEET/states/x/ID?ttl=9223372036', 401],
  ['FLEET/states/x/ID?ttl=18446744073709551615', 401],
  ['FLEET/states/y/ID?ttl=5&dir=T', 401],
  ['FLEET/states/y/ID/below?ttl=5', 401],
  ['FLEET/states/y%2fOTHER/ID?ttl=5', 401],
  ['FLEET/states/y/ID%00?ttl=5', 401],
  ['FLEET/%6aob/*/target?ttl=5', 401],
  ['FLEET/states/y/ID/../../../job/*/target?ttl=5', 301],
  ['FLEET/states/%2e%2e/ID?ttl=5', 301],
  ['FLEET/states//ID?ttl=5', 301],
])('its own keys lead nowhere else: PUT %s is %d', async (path, status) => {
  expect(await statusOf('PUT', path)).toBe(status)
})

it('it cannot write large values, or a field twice to have the harmless one checked', async () => {
  expect(await statusOf('PUT', 'FLEET/states/x/ID?ttl=5', `value=${'x'.repeat(2 ** 20 + 1)}`)).toBe(401)
  expect(await statusOf('PUT', 'FLEET/states/x/ID?ttl=5', 'ttl=9999')).toBe(401)
})

it('it cannot use long keys', async () => {
  expect(await statusOf('GET', `FLEET/${'x'.repeat(1024)}?quorum=true`)).toBe(401)
})

it('a watch of the registry tells nothing about the keys beside it', async () => {
  const { node } = JSON.parse((await owner('PUT', 'FLEET-passwords/x', 'value=canary')).body)
  await owner('PUT', 'FLEET/states/z/OTHER', 'ttl=1')
  const told = await thief('GET', `FLEET?wait=true&recursive=true&waitIndex=${node.modifiedIndex}`)
  expect(told).toEqual({ status: 200, body: expect.not.stringContaining('canary') })
})

it('it has leases of the overlay only for its own address', async () => {
  const [own, other] = ['value={"PublicIP":"127.0.0.2"}', 'value={"PublicIP":"127.0.0.1"}']
  const [taken, free] = ['OVERLAY/subnets/10.1.1.0-24', 'OVERLAY/subnets/10.1.2.0-24']
  const index = JSON.parse((await owner('PUT', taken, other)).body).node.modifiedIndex
  for (const query of ['', '?prevExist=true', `?prevIndex=${index}`, `?prevIndex=${index + 10_000}`]) {
    expect([await statusOf('PUT', taken + query, own), await statusOf('DELETE', taken + query)]).toEqual([401, 401])
  }
  // An honest machine that has lost a race.
  for (const query of ['?prevExist=false', `?prevIndex=${index - 1}`])
    expect(await statusOf('PUT', taken + query, own)).toBe(412)
  for (const value of [other, 'value={"PublicIP":"127.0.0.2","publicip":"127.0.0.1"}'])
    expect(await statusOf('PUT', `${free}?prevExist=false`, value)).toBe(401)
  const { node } = JSON.parse((await thief('PUT', `${free}?prevExist=false`, own)).body)
  expect(await statusOf('PUT', `${free}?prevIndex=${node.modifiedIndex}`, own)).toBe(200)
  expect(await statusOf('DELETE', free)).toBe(200)
})

it.each([
  ['POST', '/v2/members', '{"peerURLs":["https://127.0.0.2:1"]}'],
  ['PUT', '/v2/members/1', '{"peerURLs":["https://127.0.0.2:1"]}'],
  ['DELETE', '/v2/members/1', ''],
  ['PUT', '/v2/auth/users/root', '{"user":"root","password":"mine"}'],
  ['PUT', '/v2/auth/enable', ''],
  ['GET', '/v2/auth/users', ''],
  ['GET', '/debug/vars', ''],
  ['GET', '/new', ''],
  ['PUT', '/config/local/log', '{"Level":"DEBUG"}'],
])('it may not %s %s', async (method, path, body) => {
  expect(await statusOf(method, path, body)).toBe(401)
})

it('the port for members does not talk to it', async () => {
  expect((await owner('GET', '/status', '', { port: storePort + 1 })).status).toBe(200)
  await expect(thief('GET', '/status', '', { port: storePort + 1 })).rejects.toThrow()
  await expect.poll(member.log).toContain('it is not one of a member of the store')
})

it("fleetd's API shows it the units, but no log of another machine, and changes nothing", async () => {
  const api = (method: string, path: string) => statusOf(method, `/fleet/v1/${path}`, '', { port: apiPort })
  expect(await api('GET', 'units')).toBe(200)
  expect(await api('GET', 'units/db.service/log')).toBe(403)
  expect(await api('DELETE', 'units/db.service')).toBe(403)
  expect(await api('POST', 'store')).toBe(403)
})

it('a person logs in to a member with a password, of which an agent sees nothing', async () => {
  await member.fleetctl(['auth', 'password', 'ann'], 'my canary\n')
  await unixRequest(member.socket, { method: 'PUT', path: '/fleet/v1/access/ann', body: '{"roles":["viewer"]}' })
  const list = [`--endpoint=https://127.0.0.1:${apiPort}`, `--ca-file=${member.home}/trust/ca.crt`, 'list-units']
  expect((await worker.fleetctl(['--user=ann', ...list], 'my canary\n')).stdout).toContain('db.service')
  expect((await worker.fleetctl(list)).stderr).toContain('a client certificate, a token or a password is needed')
  expect((await owner('GET', 'FLEET-passwords')).body).toContain('scrypt')
  expect((await thief('GET', 'FLEET?recursive=true')).body + member.log()).not.toMatch(/scrypt|canary/)
})

it('a password opens the keys of its user, and only while auth is enabled', async () => {
  expect(await statusOf('PUT', '/app/a', '', { auth: 'app:word' })).toBe(401)
  await owner('PUT', '/v2/auth/roles/app', '{"role":"app","permissions":{"kv":{"write":["/app/*"]}}}')
  await owner('PUT', '/v2/auth/users/app', '{"user":"app","password":"word","roles":["app"]}')
  await owner('PUT', '/v2/auth/users/root', '{"user":"root","password":"top"}')
  await owner('PUT', '/v2/auth/enable')
  expect(await statusOf('PUT', '/app/a', '', { auth: 'app:word' })).toBe(201)
  expect(await statusOf('PUT', '/app/a', '', { auth: 'app:wrong' })).toBe(401)
  expect(await statusOf('PUT', '/app/a')).toBe(401)
  expect(await statusOf('PUT', 'FLEET/job/*/target', '', { auth: 'app:word' })).toBe(401)
  await owner('DELETE', '/v2/auth/enable', '', { auth: 'root:top' })
})

it('it cannot fill the log of the store, not even with writes that fail', async () => {
  const fail = () => thief('PUT', 'FLEET/cordon/ID', `value=x&prevValue=${'x'.repeat(8 * 2 ** 20)}`)
  for (let count = 0; count < 8; count++) expect((await fail()).status).toBe(404)
  expect(await fail()).toEqual({ status: 401, body: expect.stringContaining('may take 64 MiB of the store') })
})

it('an agent becomes a member only by a token that was made for that', async () => {
  expect(await member.fleetctl(['store', 'add', idOf(2)])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('paste the line of "fleetctl token create --store" there'),
  })
  await stopWorker()
  worker.start('--listen', 'https://127.0.0.2:0')
  await expect.poll(worker.log).toContain('machine.crt is the certificate of an agent')
  const port = String(await threeFreePorts('127.0.0.2'))
  const joining = ['cluster', 'join', '127.0.0.2', '--store', '--port', port, ...worker.machineId]
  const forged = (await tokenOf())?.replace(/#\w+\./, '$&store-')
  expect((await worker.fleetctl(joining, forged)).stderr).toContain('the token is not of this cluster')
  expect((await worker.fleetctl(joining, await tokenOf('--store'))).stdout).toContain('systemctl restart fleetd')
  startWorker()
  await worker.lists(2)
  expect(await worker.fleetctl(['stop', 'db.service'])).toMatchObject({ exit: 0 })
})
