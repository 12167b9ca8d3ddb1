/** The verification of backups, from the commands to the machine that does it. */
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { describe, expect, it } from 'vitest'
import { database, openBackupWorld } from './backup-world.ts'
import { advance, first, machines, second, third } from './world.ts'

const damage = { kind: 'damaged', text: 'pack 1a2b is missing, sesame-sesame', hint: 'repair it' } as const
const slice = { config: { isAgent: true } } as const

/** The database runs on m2, and has its first backup. m1 stays cordoned, so m3 is the only other machine. */
async function openShop(text = database, options: Parameters<typeof openBackupWorld>[0] = []) {
  const shop = await openBackupWorld(options)
  const { world, cluster, succeed, backup, until } = shop
  world.files.set('shop/db.service', text)
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  await succeed('apply --yes shop/')
  await cluster.client.uncordon(third)
  const reach = (state: string) => until(async () => (await backup())?.verification?.state === state)
  return { ...shop, reach, home: cluster.machine(1), other: cluster.machine(2) }
}

describe.each([
  ['machines that see the whole cluster', []],
  ['agents that see their slice', [{}, slice, slice]],
])('on %s', (_, options) => {
  it('another machine verifies the first backup, and has the secret only meanwhile', async () => {
    const { world, cluster, other, reach, until, backup, succeed } = await openShop(database, options)
    other.backups.faults.set('verify', 'hang')
    await until(() => other.backups.tasks.size > 0)
    expect([cluster.machine(0).secrets.sets.size, other.secrets.sets.size]).toEqual([0, 1])
    expect(await succeed('data list')).toMatch(/unverified\n.*its backup is being verified on m3/)
    other.backups.faults.clear()
    await reach('done')
    await advance(world, 1000)
    expect(other.secrets.sets.size).toBe(0)
    const { latest, verified } = (await backup()) ?? {}
    expect([verified?.machine, other.backups.verified]).toMatchObject([third, [{ id: latest?.id }]])
    expect(await succeed('data list')).toMatch(/VERIFIED\n.*0B\t+\d+ s ago\n$/)
    await cluster.client.uncordon(first)
    expect(await succeed('status')).toMatch(/newest verified backups: db.service \d+ s old/)
    expect(await succeed('status shop/')).toMatch(/the newest verified one is \d+ s old/)
  })
})

it('data verify makes a verification of its own, and reports damage until one succeeds', async () => {
  const { other, reach, run, succeed, backup, cluster } = await openShop()
  await reach('done')
  other.backups.faults.set('verify', damage)
  const failed = await run('data verify db')
  expect(failed).toMatchObject({ exit: 1, output: expect.stringMatching(/has failed on m3: pack 1a2b.*\n +repair it/) })
  expect(failed.output).not.toContain('sesame')
  expect((await backup())?.verified).toBeUndefined()
  expect(await run('status')).toMatchObject({ exit: 1, output: expect.stringContaining('it is unverified') })
  other.backups.faults.set('verify', 'hang')
  expect((await run('data verify --timeout 3 db')).output).toContain('has not finished in time')
  expect((await run('status')).output).toContain('could not verify: pack 1a2b')
  other.backups.faults.clear()
  const answer = JSON.parse(await succeed('data verify --json db'))
  expect(answer).toMatchObject({ outcome: 'verified', machine: third, snapshot: (await backup())?.latest })
  const ops = createFleetOps(cluster.client, { clock: cluster.clock })
  expect(await cluster.wait(ops.verifyBackup('db'))).toEqual(answer.snapshot)
  expect(await run('status')).not.toMatchObject({ output: expect.stringContaining('could not verify') })
})

it.each([
  ['MachineID=', `MachineID=${second}`],
  ['MachineMetadata=', 'MachineMetadata=disk=fast'],
])('a backup stays unverified, and that is no problem, if %s allows no other machine', async (_, line) => {
  const { cluster, run, succeed, other } = await openShop(`${database}${line}\n`, [{}, { metadata: { disk: 'fast' } }])
  expect(await run('data verify db')).toMatchObject({ exit: 1, output: expect.stringContaining('cannot be verified') })
  expect(await succeed('data list')).toMatch(/unverified\n.*cannot be verified, because no other machine/)
  await cluster.client.uncordon(first)
  expect(await succeed('status')).toContain('db.service is unverified')
  expect([other.secrets.sets.size, other.backups.verified]).toEqual([0, []])
})

it('a verification that hangs holds up neither a backup nor a move, and is made again after the move', async () => {
  const { other, home, until, succeed, reach, backup } = await openShop()
  other.backups.faults.set('verify', 'hang')
  await until(() => other.backups.tasks.size > 0)
  await succeed('data backup db')
  await succeed('move --yes --with-data db m3')
  await reach('done')
  expect([other.backups.tasks.size, home.backups.verified]).toMatchObject([0, [{ id: (await backup())?.latest?.id }]])
})

it('another machine takes over from one that lacks the space', async () => {
  const { cluster, succeed, reach, other } = await openShop()
  await reach('done')
  await cluster.client.uncordon(first)
  other.backups.faults.set('verify', { kind: 'no-space', text: 'no space' })
  expect(await succeed('data verify db')).toContain('m1 has checked the repository')
})

it('a repository on the home is reported, and what-if does not count its backups', async () => {
  const { home, other, run, succeed, reach } = await openShop()
  await reach('done')
  expect((await run('what-if lose m2')).output).toMatch(/the newest\s+verified\s+one\s+is/)
  home.backups.location.isLocal = true
  other.backups.faults.set('verify', { kind: 'no-repository', text: 'none', hint: 'to begin a new one: restic init' })
  await succeed('data backup db')
  expect((await run('what-if lose m2')).output).toMatch(/no\s+backup\s+left\s+\(its\s+repository\s+is\s+only\s+on\s+m2/)
  expect(await succeed('data list')).toContain('its backups are only on m2')
  const { output } = await run('data verify db')
  expect(output).toContain('the repository is on the machine that has the data')
  expect(output).not.toContain('restic init')
})

it('what-if does not count a repository on another machine that is lost too', async () => {
  const { home, run, succeed } = await openShop()
  home.backups.location.addresses = [machines[2]?.publicIp ?? '']
  await succeed('data backup db')
  expect((await run('what-if lose m2')).output).toContain('the newest backup')
  expect((await run('what-if lose m2 m3')).output).toMatch(/is\s+only\s+on\s+m3/)
})

it('a saved snapshot shows while the run that has made it is still deleting old ones', async () => {
  const { world, home, until, backup } = await openShop()
  const job = 'fleet-backup-db.service'
  home.systemd.slowStart(job)
  home.systemd.elapse('fleet-backup-db.timer')
  await advance(world, 3000)
  const { snapshot } = home.backups.finishRun(job) ?? {}
  await until(async () => (await backup())?.latest?.id === snapshot?.id)
  expect(home.systemd.runtimeOf(job)?.activeState).toBe('activating')
})
