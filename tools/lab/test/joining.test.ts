/** A cluster made of tokens alone: whole fleetds and fleetctl, their certificates, and somebody who has none. */
import { appendFileSync, existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { makeLocalFolder, takeDownLocal } from '../src/local-cluster.ts'
import { unixRequest } from '../src/unix-http.ts'
import { until } from '../src/until.ts'
import { idOf, longTimeout, machineIn } from './token-machine.ts'

let folder = ''
beforeAll(() => {
  folder = makeLocalFolder()
})
afterAll(() => takeDownLocal(folder))

/** The timeouts are long, because the CA renews no certificate of a machine that has missed its heartbeats. */
function machine(number: number) {
  const created = machineIn(folder, number)
  return { ...created, start: () => created.start('--agent-ttl', '60s', '--etcd-request-timeout', '60') }
}

it('machines join by a token, get new certificates and a new authority while they run, and are revoked', async () => {
  const [first, second, third] = [machine(1), machine(2), machine(3)]
  const port = await threeFreePorts()
  const elsewhere = await first.fleetctl(['cluster', 'init', '192.0.2.77', ...first.machineId])
  expect([elsewhere.exit, elsewhere.stderr]).toEqual([1, expect.stringContaining('is not an address of this machine')])
  expect(existsSync(first.config)).toBe(false)
  const made = await first.fleetctl(['cluster', 'init', '127.0.0.1', '--port', String(port), ...first.machineId])
  expect(made).toMatchObject({ exit: 0, stderr: '' })
  expect(statSync(join(first.home, 'trust/authority.json')).mode & 0o777).toBe(0o600)
  appendFileSync(first.config, 'certificate_life = "10m"\n')
  first.start()
  await first.lists(1)

  const { stdout: line } = await first.fleetctl(['token', 'create'])
  const [, token = ''] = /^echo '(\S+)' \| fleetctl cluster join && systemctl enable --now fleetd\n$/.exec(line) ?? []
  const cheated = await second.fleetctl(['cluster', 'join', ...second.machineId], token.replace(/#..../, '#0000'))
  expect([cheated.exit, cheated.stderr]).toEqual([1, expect.stringContaining('is not the cluster of this token')])
  const mistaken = await second.fleetctl(['cluster', 'join', 'node2', ...second.machineId], token)
  expect([mistaken.exit, mistaken.stderr]).toEqual([1, expect.stringContaining('"node2" is not an IP address')])
  expect(existsSync(second.config)).toBe(false)

  expect(await second.fleetctl(['cluster', 'join', ...second.machineId], token)).toMatchObject({ exit: 0 })
  const ports = await threeFreePorts()
  const keepsStore = ['--store', '--port', String(ports), ...third.machineId]
  const forAgents = await third.fleetctl(['cluster', 'join', ...keepsStore], token)
  expect([forAgents.exit, forAgents.stderr]).toEqual([1, expect.stringContaining('token create --store')])
  const [, storeToken] = (await first.fleetctl(['token', 'create', '--store'])).stdout.split("'")
  expect(await third.fleetctl(['cluster', 'join', ...keepsStore], storeToken)).toMatchObject({ exit: 0 })
  let stopSecond = second.start()
  third.start()
  await Promise.all([first, second, third].map(({ lists }) => lists(3)))
  const store = async () => JSON.parse((await unixRequest(third.socket, { path: '/fleet/v1/store' })).text)
  await expect.poll(store, { interval: 250 }).toMatchObject({ members: [{ votes: true }, { votes: true }] })
  expect(await helloWithout(port)).toBe('refused')

  const certificates = () => [first, second, third].map(({ certificate }) => certificate())
  const before = certificates()
  await expect.poll(() => third.fleetctl(['cluster', 'renew']), { interval: 1000 }).toMatchObject({ exit: 0 })
  await until(async () => certificates(), {
    ...longTimeout,
    what: 'new certificates',
    is: (now) => now.every((text, index) => text !== before[index]),
  })

  const trusted = () => [first, second, third].map(({ home }) => readFileSync(join(home, 'trust/ca.crt'), 'utf8'))
  const [old = ''] = trusted()
  await stopSecond()
  const waiting = { exit: 1, stderr: expect.stringMatching(`revoke":\n  ${idOf(2)} 127.0.0.1 \\S+\n$`) }
  await expect.poll(() => third.fleetctl(['cluster', 'rotate-ca', '--yes', '--timeout', '3'])).toMatchObject(waiting)
  stopSecond = second.start()
  const rotated = await third.fleetctl(['cluster', 'rotate-ca', '--yes', '--timeout', '4m'])
  expect(rotated.exit, [rotated.stderr, first.log(), second.log(), third.log()].join('\n')).toBe(0)
  expect(rotated.stdout.match(/\d{32}/g)?.sort()).toEqual([1, 2, 3].map(idOf))
  await expect.poll(() => trusted().join()).not.toContain(old)
  await Promise.all([first, second, third].map(({ lists }) => lists(3)))

  const revoke = async (number: number, left: number): Promise<void> => {
    const said = { exit: 0, stdout: expect.stringMatching(/^Machine \S+ revoked\n$/) }
    expect(await third.fleetctl(['machine', 'revoke', '--yes', idOf(number)])).toMatchObject(said)
    await third.lists(left)
  }
  // The second has joined when only the first kept the store.
  await expect.poll(() => readFileSync(join(second.home, 'trust/store-members'), 'utf8')).toContain(`:${ports}\n`)
  await revoke(1, 2)
  await stopSecond()
  second.start()
  await second.lists(2)
  await revoke(2, 1)
  const { stdout: another } = await third.fleetctl(['token', 'create'])
  const again = await second.fleetctl(['cluster', 'join', ...second.machineId], another.split("'")[1])
  expect([again.exit, again.stderr]).toEqual([1, expect.stringContaining('was revoked')])
  const rejoin = (pasted: string) => second.fleetctl(['cluster', 'join', ...second.machineId], pasted.split("'")[1])
  expect(again.stderr).toContain(`fleetctl machine replace ${idOf(2)}`)
  expect(await rejoin((await third.fleetctl(['machine', 'replace', '--yes', idOf(2)])).stdout)).toMatchObject({
    exit: 0,
  })
  const itself = await third.fleetctl(['machine', 'revoke', '--yes', idOf(3)])
  expect([itself.exit, itself.stderr]).toEqual([1, expect.stringContaining('cannot revoke itself')])
  expect([first, second, third].some(({ log }) => log().includes(token.slice(-43)))).toBe(false)
}, 900_000)

/** What the store says to somebody without a certificate. */
const helloWithout = (port: number): Promise<string> =>
  new Promise((settle) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () =>
      socket.write('GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'),
    )
    socket.once('data', () => settle('answered'))
    socket.once('error', () => settle('refused'))
    socket.once('close', () => settle('refused'))
  })
