/** What `token`, `machine revoke`, `machine replace` and `backup` ask of the CA. */
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { first, fleetctlIn, readOnlyEmptyWorld, second, third, worldAround } from './world.ts'

const [leaked, other] = ['0000000a', '0000000b']
const notAfter = '2030-01-01T00:00:00.000Z'

/** Runs a command, and returns the changes that it requests. Only the first machine did not join with the leaked token. */
async function changesBy(line: string): Promise<readonly unknown[]> {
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
    backup: async () => 'encrypted',
    listJoinTokens: async () =>
      [leaked, other].map((id) => ({ id, role: 'agent', expiresAt: notAfter, usesMax: 10, machines: [second] })),
    async createJoinToken(request) {
      changes.push(request)
      return { id: other, role: 'agent', token: 'text' }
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
  expect(await fleetctlIn(world, line.split(' '))).toMatchObject({ exit: 0 })
  return changes
}

it.each([
  ['token create', [{ minutes: 60, uses: 10 }]],
  ['token create --store --minutes 5 --uses 2', [{ role: 'member', minutes: 5, uses: 2 }]],
  [`token cancel ${leaked}`, [`cancel ${leaked}`]],
  ['token cancel --all', [`cancel ${leaked}`, `cancel ${other}`]],
  [
    `machine revoke --token ${leaked}`,
    [`cancel ${leaked}`, `revoke ${second}, keep nothing`, `revoke ${third}, keep nothing`],
  ],
  [`machine replace ${second}`, [`revoke ${second}, keep identity`, { minutes: 1440, uses: 1, replaces: [second] }]],
])('%s requests exactly its changes', async (line, expected) => {
  expect(await changesBy(line)).toEqual(expected)
})

it('backup writes a file that only its owner can read', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fleetctl-backup-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'cluster.backup')
  await changesBy(`backup ${file}`)
  expect(readFileSync(file, 'utf8')).toBe('encrypted')
  expect(statSync(file).mode & 0o777).toBe(0o600)
})
