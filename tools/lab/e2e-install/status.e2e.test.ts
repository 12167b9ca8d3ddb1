/** The sections "Status" and "Monitoring" of docs/operating.md, on packaged machines. */
import { spawnSync } from 'node:child_process'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type GuideLab, lastLine, openPackagedCluster } from './guide.ts'
import { typeRemedy, untilProblems } from './remedy.ts'

const operating = readMarkedBlocks('operating.md')

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, agents: 1, spare: 1 })
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

const untilWell = (machine: string) => untilProblems(cluster, machine, 'no problems', (all) => all.length === 0)

const submit = (name: string, lines: string, command = 'start') =>
  cluster.sh('m1', `printf '${lines}' > ${name} && fleetctl ${command} --no-block ${name}`)

it('finished oneshots, waiting timers and unmet conditions are well, on a member and on an agent', async () => {
  await submit('web.service', '[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nGlobal=true\\n')
  await submit('once.service', '[Service]\\nType=oneshot\\nExecStart=/bin/true\\n')
  await submit('job.service', '[Service]\\nType=oneshot\\nExecStart=/bin/true\\n', 'load')
  await submit('job.timer', '[Timer]\\nOnCalendar=daily\\n')
  await submit(
    'optional.service',
    '[Unit]\\nConditionPathExists=/none\\n[Service]\\nType=oneshot\\nExecStart=/bin/true\\n',
  )
  await untilWell('m4')
  const printed = await cluster.type('m2', 'status:look', operating)
  expect(printed).toContain('3 store members: failure tolerance 1')
  expect(printed).toContain('5 units: 2 running, 0 waiting, 0 failed, 1 finished, 1 skipped, 1 loaded')
})

it('a unit that dies seconds after each start is reported at every moment', async () => {
  await submit('dies.service', '[Service]\\nExecStart=/bin/sh -c "sleep 3; exit 7"\\nRestart=always\\nRestartSec=2\\n')
  await untilProblems(cluster, 'm1', 'a restart loop', (all) => all.some(({ kind }) => kind === 'restarting'))
  const looks = await cluster.sh('m1', 'for look in 1 2 3 4 5 6 7 8; do fleetctl status || true; sleep 0.5; done')
  expect(looks.match(/dies.service keeps restarting on node\d/g)).toHaveLength(8)
  expect(Number(await cluster.sh('m1', 'fleetctl list-units --no-legend --fields restarts dies'))).toBeGreaterThan(1)
  await cluster.sh('m1', 'fleetctl destroy dies')
})

it('the remedy starts a global unit that was stopped on one machine', async () => {
  await cluster.sh('m3', 'systemctl stop web.service')
  await typeRemedy(cluster, 'stopped', 'm1')
  await untilWell('m1')
})

it('a viewer can scrape the metrics that the packaged alert rules use', async () => {
  await cluster.type('m1', 'monitoring:token', operating)
  const metrics = await cluster.sh(
    'm1',
    `NODE_EXTRA_CA_CERTS=/var/lib/fleet/trust/ca.crt /usr/lib/cluster/node/bin/node -e '
      const headers = { Authorization: "Bearer " + fs.readFileSync("prometheus.token", "utf8").trim() }
      fetch("https://172.30.0.12:2381/metrics", { headers }).then((answer) => answer.text()).then(console.log)'`,
  )
  expect(metrics).toContain('\nfleet_store_failure_tolerance 1\n')
  expect(metrics).toContain('\nfleet_machines{state="up"} 4\n')
  const rules = await cluster.sh('m1', 'cat /usr/share/cluster/prometheus/alerts.yml')
  const names = new Set(rules.match(/\bfleet_\w+/g))
  // It exists only after the first backup of an application's data. apps/fleetd/src/health-metrics.test.ts covers it.
  names.delete('fleet_data_backup_age_seconds')
  for (const name of names) expect(metrics).toContain(`\n${name}`)
  const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: metrics, encoding: 'utf8' })
  expect([status, stderr]).toEqual([0, ''])
})

it('a clone is named with both addresses, does no harm, and joins after the remedy', async () => {
  const { lab, sh } = cluster
  const invocation = () => sh('m4', 'systemctl show --property InvocationID web.service')
  const before = await invocation()
  const disk = await sh('m4', 'tar -C / -cz etc/machine-id etc/fleet var/lib/fleet | base64 -w0')
  // The lab mounts a read-only ID over the file.
  await sh(
    'm5',
    `umount /etc/machine-id; echo ${disk} | base64 -d | tar -C / --overwrite -xz; systemctl enable --now fleetd`,
  )
  await untilProblems(cluster, 'm1', 'a clone', (all) => all.some(({ kind }) => kind === 'duplicate-id'))
  for (const command of ['fleetctl machine readdress', lastLine(await sh('m1', 'fleetctl token create'))])
    await expect(sh('m5', command)).rejects.toThrow('another live machine at 172.30.0.14')
  const { message } = await typeRemedy(cluster, 'duplicate-id', 'm1', 'm5')
  expect(message).toMatch(/at 172.30.0.14 is in the cluster, and the one at 172.30.0.15 is kept out/)
  expect(await sh('m5', 'cat /etc/machine-id')).not.toBe(await sh('m4', 'cat /etc/machine-id'))
  await lab.kill('m5')
  await lab.boot('m5')
  await sh('m5', lastLine(await sh('m1', 'fleetctl token create')))
  await untilWell('m5')
  expect(await sh('m1', 'fleetctl list-machines --no-legend | wc -l')).toBe('5\n')
  expect(await invocation()).toBe(before)
})

it('the remedy removes a machine that is permanently gone', async () => {
  await cluster.lab.kill('m5')
  await typeRemedy(cluster, 'away', 'm1')
  await untilWell('m1')
})

it('an agent reports a member that is down, and the lost failure tolerance', async () => {
  await cluster.lab.kill('m3')
  const problems = await untilProblems(cluster, 'm4', 'no tolerance', (all) =>
    all.some(({ kind }) => kind === 'store-tolerance'),
  )
  expect(problems).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining('172.30.0.13:2380 does not answer') }),
  )
})
