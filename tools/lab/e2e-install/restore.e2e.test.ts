/** The sections "Backup" and "Restore" of docs/operating.md: all members are destroyed, and three new ones take over. */
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { type GuideLab, lastLine, openPackagedCluster } from './guide.ts'
import { typeRemedy } from './remedy.ts'
import { runningWebUnits, startWebUnits, untilWell } from './units.ts'

const operating = readMarkedBlocks('operating.md')
const successors = ['m5', 'm6', 'm7']

let cluster: GuideLab
const sh = (machine: string, script: string): Promise<string> => cluster.sh(machine, script)
const copy = async (from: string, path: string, to: string, name: string) =>
  await cluster.lab.run(to, ['sh', '-c', `cat > /root/${name}`], { input: await sh(from, `cat ${path}`) })

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, agents: 1, spare: 3 })
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    for (const { name } of cluster.lab.machines)
      console.error(
        `${name}:\n${await sh(name, 'journalctl -u fleetd -o short -n 25 | cut -c1-330').catch(() => 'down')}`,
      )
  }),
)

it('status reports a backup that fails, and the remedy makes one', async () => {
  const pinned = `[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nMachineID=${cluster.lab.machines[2]?.machineId}\\n`
  await startWebUnits(cluster, 'm1', 8)
  await sh(
    'm1',
    `printf '${pinned}' > web@pinned.service; fleetctl start web@pinned.service; kvctl set /app/color blue`,
  )
  const once = `[Service]\\nType=oneshot\\nExecStart=/bin/touch /root/ran\\n[X-Fleet]\\nMachineID=${cluster.lab.machines[1]?.machineId}\\n`
  await sh('m1', `printf '${once}' > once.service; fleetctl start once.service`)
  await untilWell(cluster, 'm1')
  await sh('m2', 'rm -r /var/lib/fleet/backups; touch /var/lib/fleet/backups')
  await expect(sh('m2', 'fleetctl backup --nightly')).rejects.toThrow('/var/lib/fleet/backups')
  await expect(sh('m1', 'fleetctl status')).rejects.toThrow()
  expect((await typeRemedy(cluster, 'backup', 'm1', 'm2', 'rm /var/lib/fleet/backups')).output).toMatch(
    /^\/var\/lib\/fleet\/backups\/cluster-\d{6}-/,
  )
  await untilWell(cluster, 'm1')
})

it('a wrong key restores nothing', async () => {
  await cluster.type('m1', 'backup:key', operating)
  await cluster.type('m3', 'backup:now', operating)
  await copy('m3', 'cluster.backup', 'm5', 'cluster.backup')
  await cluster.lab.run('m5', ['sh', '-c', 'cat > /root/backup.key'], {
    input: await sh('m1', 'fleetctl backup key --new --yes').then((keys) => keys.split('\n')[0]),
  })
  await expect(cluster.type('m5', 'backup:restore', operating)).rejects.toThrow(
    'the backup was encrypted for another key',
  )
  expect(await sh('m5', 'ls /var/lib/fleet 2> /dev/null || true')).toBe('')
})

it('three commands restore the nightly file onto new machines, and all units run again but finished jobs', async () => {
  await copy('m2', (await sh('m2', 'fleetctl backup --nightly')).trim(), 'm5', 'cluster.backup')
  await expect(cluster.type('m5', 'backup:restore', operating)).rejects.toThrow('still runs at 172.30.0.12')
  const onAgent = await runningWebUnits(cluster, ['m4'])
  for (const machine of ['m1', 'm2', 'm3']) await cluster.lab.kill(machine)
  const line = lastLine(await cluster.type('m5', 'backup:restore', operating))
  for (const machine of ['m6', 'm7']) await sh(machine, line)
  await sh('m4', await sh('m6', 'fleetctl token create'))
  await untilWell(cluster, 'm7')
  const running = await runningWebUnits(cluster, ['m4', ...successors])
  expect([running.length, onAgent.length > 0]).toEqual([9, true])
  for (const machine of successors) await sh(machine, 'test ! -e ran')
  expect(await sh('m6', 'kvctl get /app/color')).toBe('blue\n')
})

it('a cluster goes back to a backup on the same machines', async () => {
  await sh('m6', 'fleetctl backup cluster.backup; fleetctl destroy web@1')
  for (const machine of ['m5', 'm7']) await sh(machine, 'systemctl stop fleetd.socket fleetd')
  const line = lastLine(await sh('m6', 'fleetctl cluster restore --yes --force cluster.backup'))
  for (const machine of ['m5', 'm7']) await sh(machine, line)
  await untilWell(cluster, 'm5')
  expect(await runningWebUnits(cluster, ['m4', ...successors])).toHaveLength(9)
})
