/** What a script gets from a command that is refused. */
import { FleetApiError } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { openBackupWorld, serviceText } from './backup-world.ts'
import { createWorld, first, fleetctlIn, loseMachine, second, third, type World } from './world.ts'

/** The database runs on the second machine. No machine has room for a fourth instance of `web@`. */
async function openShop(): Promise<World> {
  const { world, cluster, succeed } = await openBackupWorld()
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  world.files.set('shop/web@.service', serviceText('', 'Replicas=1\nConflicts=web@*'))
  await succeed('apply --yes shop/')
  world.files.set('blog/blog.service', serviceText('', 'MachineMetadata=disk=tape'))
  return world
}

async function withLostMachine(): Promise<World> {
  const world = await createWorld()
  await loseMachine(world, third)
  return world
}

async function withRebootsDisabled(): Promise<World> {
  const world = await createWorld()
  const refusal = { kind: 'reboot-disabled', machine: second, detail: 'off', text: 'no', hint: 'turn it on' } as const
  const answer = { status: 409, message: refusal.text, body: '', refusals: [refusal] }
  world.api.overrides.requestReboot = () =>
    Promise.reject(new FleetApiError('fleet-api/refused', 'HTTP 409', { answer }))
  return world
}

describe('with --output json, a refused command prints one object with its refusals', () => {
  const db = 'db.service'
  it.each<[string, readonly object[], (() => Promise<World>)?]>([
    ['move --yes --with-data db m2', [{ kind: 'already-there', unit: db, machine: second }]],
    ['move --yes --with-data web@1', [{ kind: 'no-backup', unit: 'web@1.service' }]],
    ['move --yes --with-data db m3', []],
    ['move --yes web@1 m3', []],
    ['data restore --yes web@1', [{ kind: 'no-backup', unit: 'web@1.service' }]],
    ['data restore --yes db nosuch', [{ kind: 'no-such-machine', machine: 'nosuch' }]],
    ['data restore --yes nosuch', []],
    ['data cancel --yes db', [{ kind: 'no-transfer', unit: db }]],
    ['reboot --yes nosuch', [{ kind: 'no-such-machine', machine: 'nosuch' }], createWorld],
    ['reboot --yes m3', [{ kind: 'machine-down', machine: third }], withLostMachine],
    ['reboot --yes m2', [{ kind: 'reboot-disabled', machine: second }], withRebootsDisabled],
    ['secret set --yes shop/token', [{ kind: 'no-key' }], createWorld],
    ['scale --yes web@ 4', [{ kind: 'no-machine' }]],
    ['rollback --yes shop/', [{ kind: 'no-revision', application: 'shop' }]],
    ['destroy --yes shop/', [{ kind: 'deletes-backup-password', application: 'shop' }]],
    ['destroy --dry-run shop/', [{ kind: 'deletes-backup-password', application: 'shop' }]],
    ['apply --yes blog/', [{ kind: 'no-machine', unit: 'blog.service' }]],
  ])('%s', async (line, facts, open = openShop) => {
    const world = await open()
    const run = (...more: string[]) => fleetctlIn(world, [...line.split(' '), ...more], { stdin: 'value' })
    const { exit, stdout, stderr } = await run('--output', 'json')
    const sentence = expect.stringMatching(/\w/)
    const refusals = facts.map((fact) => ({ ...fact, text: sentence, hint: sentence }))
    expect(JSON.parse(stdout), stderr).toMatchObject({ outcome: 'refused', refusals })
    expect(exit).toBe(1)
    expect(await run()).toMatchObject({ exit, stderr, stdout: expect.not.stringContaining('"outcome"') })
  })
})

it('a command that only shows something prints no JSON for an unknown name', async () => {
  const outcome = await fleetctlIn(await createWorld(), ['history', '--output', 'json', 'nosuch/'])
  expect(outcome).toMatchObject({ exit: 1, stdout: '' })
})
