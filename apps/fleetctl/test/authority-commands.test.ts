/** What `token`, `machine revoke`, `machine replace` and `backup` ask of the CA. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { FleetApiError } from '@cluster/fleet-api'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type FleetctlOptions, fleetctlWith } from './run-fleetctl.ts'
import { first, fleetctlIn, readOnlyEmptyWorld, second, third, worldAround } from './world.ts'

const [leaked, other] = ['0000000a', '0000000b']
const notAfter = '2030-01-01T00:00:00.000Z'

/** Runs a command, and returns the changes that it requests. Only the first machine did not join with the leaked token. */
async function changesBy(line: string, options: FleetctlOptions = {}, exit = 0): Promise<readonly unknown[]> {
  const { cluster } = await readOnlyEmptyWorld()
  const changes: unknown[] = []
  const certificates = [first, second, third].map((machineId) => ({
    machineId,
    token: machineId === first ? other : leaked,
    notAfter,
    isOverdue: false,
    hasCurrentCrl: true,
  }))
  const world = worldAround(cluster, {
    ...cluster.client,
    authority: async () => ({ fingerprint: '', isRotating: false, revoking: [], certificates }),
    backup: () => Readable.from([Buffer.from('encr'), Buffer.from('ypted')]),
    listJoinTokens: async () =>
      [leaked, other].map((id) => ({ id, role: 'agent', expiresAt: notAfter, usesMax: 10, machines: [second] })),
    async createJoinToken(request) {
      changes.push(request)
      return { id: other, role: 'agent', token: 'text' }
    },
    async saveBackup() {
      changes.push('save a backup')
      return 'path'
    },
    async setPassword(user, password) {
      changes.push(`${user}:${password}`)
      return 'done'
    },
    async cancelJoinToken(id) {
      changes.push(`cancel ${id}`)
      return 'done'
    },
    async revokeMachine(id, options) {
      changes.push(`revoke ${id}, keep ${options?.keep}`)
      return 'done'
    },
  })
  expect(await fleetctlIn(world, line.split(' '), options)).toMatchObject({ exit })
  return changes
}

it.each([
  ['token create', [{ minutes: 60, uses: 10 }]],
  ['token create --store --minutes 5 --uses 2', [{ role: 'member', minutes: 5, uses: 2 }]],
  [`token cancel --yes ${leaked}`, [`cancel ${leaked}`]],
  [`token create --replace ${second},${third}`, [{ minutes: 60, uses: 10, replaces: [second, third] }]],
  ['backup --nightly', ['save a backup']],
  ['token cancel --yes --all', [`cancel ${leaked}`, `cancel ${other}`]],
  [
    `machine revoke --yes --token ${leaked}`,
    [`cancel ${leaked}`, `revoke ${second}, keep nothing`, `revoke ${third}, keep nothing`],
  ],
  [
    `machine replace --yes ${second}`,
    [`revoke ${second}, keep identity`, { minutes: 1440, uses: 1, replaces: [second] }],
  ],
])('%s requests exactly its changes', async (line, expected) => {
  expect(await changesBy(line)).toEqual(expected)
})

it.each(['revoke', 'replace'])('machine %s names the open tokens that it cancels', async (command) => {
  const { cluster } = await readOnlyEmptyWorld()
  const certificates = [{ machineId: second, token: other, notAfter, isOverdue: false, hasCurrentCrl: true }]
  const token = { role: 'agent', expiresAt: notAfter, usesMax: 2 } as const
  const world = worldAround(cluster, {
    ...cluster.client,
    authority: async () => ({ fingerprint: '', isRotating: false, revoking: [], certificates }),
    // The machine has joined with a token that is used up, and has pasted the leaked one later.
    listJoinTokens: async () => [
      { ...token, id: other, machines: [first, second] },
      { ...token, id: leaked, machines: [second] },
      { ...token, id: '0000000c', machines: [third] },
    ],
    createJoinToken: async () => ({ id: '0000000d', role: 'agent', token: 'text' }),
    revokeMachine: async () => 'done',
  })
  const { exit, stderr } = await fleetctlIn(world, ['machine', command, '--yes', second])
  expect([exit, stderr.match(/Token \w+ cancelled/g)]).toEqual([0, [`Token ${leaked} cancelled`]])
  const { stdout } = await fleetctlIn(world, ['machine', command, '--dry-run', second])
  expect(stdout.match(/Cancels the token \w+/g)).toEqual([`Cancels the token ${leaked}`])
  const unknown = await fleetctlIn(world, ['machine', command, '--yes', 'gone'])
  expect(unknown.stderr.includes('revoked already, give its full ID')).toBe(command === 'replace')
})

it('backup writes a file that only its owner can read', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fleetctl-backup-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'cluster.backup')
  await changesBy(`backup ${file}`)
  expect(readFileSync(file, 'utf8')).toBe('encrypted')
  expect(statSync(file).mode & 0o777).toBe(0o600)
})

it('a backup that breaks off fails with its reason, and leaves the earlier file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fleetctl-backup-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'file'), 'earlier')
  const { cluster } = await readOnlyEmptyWorld()
  async function* backup() {
    yield Buffer.from('encr')
    throw new FleetApiError('fleet-api/unreachable', 'fleetd is gone')
  }
  const world = worldAround(cluster, { ...cluster.client, backup })
  for (const target of [join(folder, 'file'), '-'])
    expect(await fleetctlIn(world, ['backup', target])).toMatchObject({
      exit: 1,
      stderr: expect.stringMatching(/^Error with "backup": fleetd is gone/),
    })
  expect([readdirSync(folder), readFileSync(join(folder, 'file'), 'utf8')]).toEqual([['file'], 'earlier'])
})

it.each(['list', 'ls'])('backup %s is not taken for the name of a file', async (word) => {
  const { cluster } = await readOnlyEmptyWorld()
  const backup = (): never => expect.unreachable('no backup is made')
  expect(await fleetctlIn(worldAround(cluster, { ...cluster.client, backup }), ['backup', word])).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining(`./${word}`),
  })
})

it('auth password reads the password without echo', async () =>
  expect(await changesBy('auth password --yes ann', { stdin: 'echoed', password: 'hidden' })).toEqual(['ann:hidden']))

describe('rotate-ca during an earlier rotation', () => {
  async function rotate(isHeldUp: boolean, failsEvery = Infinity) {
    const { cluster } = await readOnlyEmptyWorld()
    let rotations = 0
    let requests = 0
    const flaky =
      <Value>(answer: () => Value) =>
      async () => {
        if (++requests % failsEvery === 0) throw new FleetApiError('fleet-api/unavailable', 'the store has no leader')
        return answer()
      }
    const certificates = [{ machineId: second, notAfter, isOverdue: false, holdsUpRotation: isHeldUp }]
    const world = worldAround(cluster, {
      ...cluster.client,
      rotateAuthority: flaky(() => String(++rotations)),
      authority: flaky(() => ({
        fingerprint: String(rotations),
        isRotating: isHeldUp || rotations === 0,
        revoking: [],
        certificates,
      })),
    })
    const outcome = await fleetctlWith(world, ['cluster', 'rotate-ca', '--yes'], { passTime: async () => undefined })
    return { ...outcome, rotations }
  }

  it('makes another CA, because a member that was revoked meanwhile knows the earlier one', async () =>
    expect(await rotate(false)).toMatchObject({ exit: 0, rotations: 2 }))

  it('goes on if the store is unavailable for a moment between its steps', async () =>
    expect(await rotate(false, 2)).toMatchObject({ exit: 0, rotations: 2 }))

  it('names a machine that is off after two minutes, and fails', async () => {
    const outcome = await rotate(true)
    expect(outcome).toMatchObject({ exit: 1, stderr: expect.stringContaining(second) })
    expect(outcome.stderr).toContain('No new rotation has begun')
    expect(outcome.elapsedMs / 60_000).toBeCloseTo(2, 1)
  })
})
