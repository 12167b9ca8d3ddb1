/** docs/cluster-backup.md: all members are destroyed, and three new ones take over. */
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { type GuideLab, lastLine, openPackagedCluster } from './guide.ts'
import { typeFirstStep, typeRemedy, untilProblems } from './remedy.ts'
import { runningWebUnits, startWebUnits, untilWell } from './units.ts'

const blocks = readMarkedBlocks('cluster-backup.md')
const successors = ['m5', 'm6', 'm7']

let cluster: GuideLab
const sh = (machine: string, script: string): Promise<string> => cluster.sh(machine, script)
const copy = async (from: string, path: string, to: string, name: string) =>
  await cluster.lab.run(to, ['sh', '-c', `cat > /root/${name}`], { input: await sh(from, `cat ${path}`) })

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, agents: 1, spare: 4 })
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
  await cluster.type('m1', 'backup:key', blocks)
  await cluster.type('m3', 'backup:now', blocks)
  await copy('m3', 'cluster.backup', 'm5', 'cluster.backup')
  await cluster.lab.run('m5', ['sh', '-c', 'cat > /root/backup.key'], {
    input: await sh('m1', 'fleetctl backup key --new --yes').then((keys) => keys.split('\n')[0]),
  })
  await expect(cluster.type('m5', 'backup:restore', blocks)).rejects.toThrow('the backup was encrypted for another key')
  expect(await sh('m5', 'ls /var/lib/fleet 2> /dev/null || true')).toBe('')
})

const agents = ['m4', 'm8']

/** Pastes a new line on each agent, which warns of the CA. Its units must be the same processes afterwards. */
async function takeAgentsBack(line: string, unitsBefore: readonly string[]): Promise<void> {
  for (const agent of agents) expect(await sh(agent, `exec 2>&1; ${line}`)).toContain('fleetctl cluster rotate-ca')
  await untilWell(cluster, 'm7')
  for (const agent of agents) await untilWell(cluster, agent)
  expect(await runningWebUnits(cluster, agents)).toEqual(expect.arrayContaining([...unitsBefore]))
}

it('three commands restore a nightly file from before a rotation, and the agents come back with their units', async () => {
  await copy('m2', (await sh('m2', 'fleetctl backup --nightly')).trim(), 'm5', 'cluster.backup')
  await expect(cluster.type('m5', 'backup:restore', blocks)).rejects.toThrow('still runs at 172.30.0.12')
  await sh('m1', 'fleetctl cluster rotate-ca --yes')
  // The backup knows neither this agent nor its unit, and the agent has never trusted the CA of the backup.
  await sh('m8', lastLine(await sh('m1', 'fleetctl token create')))
  const late = `[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nMachineID=${cluster.lab.machines[7]?.machineId}\\n`
  const startLate = `printf '${late}' > web@late.service; fleetctl start web@late.service`
  await sh('m1', startLate)
  const onAgents = await runningWebUnits(cluster, agents)
  expect(onAgents.length).toBeGreaterThan(1)
  for (const machine of ['m1', 'm2', 'm3']) await cluster.lab.kill(machine)

  const restore = blocks.get('backup:restore')?.trim()
  expect(await sh('m5', `${restore} --dry-run`)).toContain('Enable and restart fleetd')
  expect(await sh('m5', 'ls /var/lib/fleet 2> /dev/null; systemctl is-active fleetd || true')).toBe('inactive\n')
  const printed = await sh('m5', `${restore} 2>&1`)
  expect(printed).toMatch(/The CA is \d+ (s|min) old.*rotate-ca\nRevocations since the backup are undone/)
  expect(printed).not.toContain('Failed')
  await expect(sh('m6', lastLine(printed))).rejects.toThrow('which of these machines it replaces')
  await sh('m6', lastLine(await sh('m5', `fleetctl token create --replace ${cluster.lab.machines[0]?.machineId}`)))
  await sh('m7', lastLine(printed))
  await untilProblems(
    cluster,
    'm6',
    'only the agent to be away',
    (all) => all.filter(({ kind }) => kind === 'away').length === 1,
  )
  const { message, output } = await typeFirstStep(cluster, 'away', 'm6', 'm6')
  expect(message).toContain('has not come back since the restore')
  await expect
    .poll(() => runningWebUnits(cluster, [...agents, ...successors]), { timeout: 120_000, interval: 1000 })
    .toHaveLength(10)

  await takeAgentsBack(output.match(/^echo .*/m)?.[0] ?? output, onAgents)
  await sh('m6', startLate)
  const running = await runningWebUnits(cluster, [...agents, ...successors])
  expect(running).toHaveLength(10)
  expect(running).toEqual(expect.arrayContaining([...onAgents]))
  for (const machine of successors) await sh(machine, 'test ! -e ran')
  expect(await sh('m6', 'kvctl get /app/color')).toBe('blue\n')
})

it('a cluster goes back to a backup from before a rotation on the same machines', async () => {
  const onAgents = await runningWebUnits(cluster, agents)
  const onMember = (await runningWebUnits(cluster, successors)).find((line) => /web@\d/.test(line))?.split(' ')[1]
  await sh('m6', `fleetctl backup cluster.backup; fleetctl destroy ${onMember}; fleetctl cluster rotate-ca --yes`)
  // The socket still listens, and must not start fleetd for a dry run.
  await sh('m5', 'systemctl stop fleetd')
  await expect(sh('m5', 'fleetctl cluster recover --dry-run')).rejects.toThrow(
    'no recovery is needed: the store has a quorum',
  )
  await sh('m5', 'fleetctl cluster rejoin --dry-run; fleetctl machine readdress --dry-run')
  expect(await sh('m5', 'systemctl is-active fleetd.socket fleetd || true')).toBe('active\ninactive\n')
  for (const machine of ['m5', 'm7']) await sh(machine, 'systemctl stop fleetd.socket fleetd')
  const printed = await sh('m6', 'fleetctl cluster restore --yes --force cluster.backup')
  expect(printed).toContain('It has been replaced since the backup')
  for (const machine of ['m5', 'm7']) await sh(machine, lastLine(printed))
  await takeAgentsBack(lastLine(await sh('m6', 'fleetctl token create')), onAgents)
  expect(await runningWebUnits(cluster, [...agents, ...successors])).toHaveLength(10)
})
