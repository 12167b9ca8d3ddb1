/** What `status` says about a process that outlives its unit. */
import { expect, it } from 'vitest'
import { openBackupWorld, serviceText } from './backup-world.ts'
import { advance } from './world.ts'

const killCommand = (machine: number, unit: string): string =>
  `on m${machine + 1}: systemctl kill --signal=KILL ${unit}`

it.each(['move --yes web', 'stop web', 'destroy --yes web'])(
  '"%s" does not wait for the child of a unit without data, and status names it until it has ended',
  async (command) => {
    const { world, cluster, run, succeed } = await openBackupWorld()
    world.files.set('web.service', serviceText('KillMode=process'))
    await succeed('start web.service')
    const [at = 0] = cluster.runsOn('web.service')
    const kill = cluster.machine(at).systemd.leaveProcess('web.service')
    await succeed(command)
    await advance(world, 2000)
    const { exit, output } = await run('status')
    expect(output).toContain(`web.service has ended on m${at + 1}, and left running: main (PID 4242)`)
    expect(output).toContain(killCommand(at, 'web.service'))
    expect(exit).toBe(1)
    kill()
    await advance(world, 3000)
    await succeed('status')
  },
)

it('a unit without data restarts beside its child, which is no problem while the unit runs', async () => {
  const { world, cluster, succeed } = await openBackupWorld()
  world.files.set('web.service', serviceText('KillMode=process'))
  await succeed('start web.service')
  cluster.machine(cluster.runsOn('web.service')[0] ?? 0).systemd.leaveProcess('web.service')
  await succeed('restart web')
  await advance(world, 2000)
  await succeed('status')
})

it('status names the process for which a restore waits', async () => {
  const { world, cluster, run, succeed, backup, until } = await openBackupWorld()
  await succeed('apply --yes shop/')
  const [at = 0] = cluster.runsOn('db.service')
  cluster.machine(at).backups.disk.set('state:shop', 'rows')
  await succeed('data backup db')
  const kill = cluster.machine(at).systemd.leaveProcess('db.service')
  await cluster.client.startTransfer('db.service', { kind: 'restore' })
  await until(async () => (await backup())?.transfer?.phase === 'install')
  await advance(world, 5000)
  const { exit, output } = await run('status')
  expect(output).toContain(killCommand(at, 'db.service'))
  expect(output).not.toContain('the units are stopped')
  expect(exit).toBe(1)
  for (const command of ['status db', 'why db']) expect((await run(command)).output).toContain('main (PID 4242)')
  kill()
  await until(async () => (await backup())?.transfer?.phase === 'done')
})
