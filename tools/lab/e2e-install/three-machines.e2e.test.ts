/** The promise of the README on the package, and the one suite of the lab in `npm test`. The tests are one story. */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'
import { runningWebUnits, untilWell } from './units.ts'
import { node } from './web-load.ts'

const machines = ['m1', 'm2', 'm3']
const password = randomBytes(12).toString('hex')

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3 })
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

const server = `const { readFileSync } = require('node:fs')
const page = process.argv[2] + ' ' + readFileSync(process.env.CREDENTIALS_DIRECTORY + '/password')
require('node:http').createServer((_, response) => response.end(page)).listen(8080)`

const apply = (version: string): Promise<string> =>
  cluster.sh(
    'm1',
    `mkdir -p shop
cat > shop/server.cjs <<'END'\n${server}\nEND
cat > shop/web@.service <<'END'
[Service]
ExecStart=${node} \${FLEET_FILES}/server.cjs ${version}
DynamicUser=yes
Restart=always
[X-Fleet]
Replicas=2
Conflicts=web@*.service
File=server.cjs
Port=http:8080
Secret=password
MinReadySec=1
DrainSec=1
END
fleetctl apply --yes shop/`,
  )

const machinesWithWeb = async (among = machines): Promise<readonly string[]> =>
  (await runningWebUnits(cluster, among)).map((line) => line.slice(0, 2))

/** Waits until the name has just the machines that run an instance, and each of them serves this version. */
async function untilServed(version: string, among = machines): Promise<void> {
  const ask = `for address in $(getent hosts web.cluster.internal | cut -d' ' -f1 | sort); do
    echo "$address $(timeout 5 bash -c 'exec 3<>/dev/tcp/$0/8080; printf "GET / HTTP/1.0\\r\\n\\r\\n" >&3; tail -n 1 <&3' $address)"
  done`
  const lineOf = (machine: string): string => `172.30.0.1${machine.slice(1)} ${version} ${password}\n`
  await until(async () => ({ pages: await cluster.sh(among[0] ?? '', ask), running: await machinesWithWeb(among) }), {
    what: `${version} from two instances, by their name`,
    is: ({ pages, running }) => running.length === 2 && pages === running.map(lineOf).join(''),
  })
}

it('a cluster is founded, and two machines join its store by a token', async () => {
  await untilWell(cluster, 'm3')
  expect((await cluster.sh('m3', 'kvctl member list')).trim().split('\n')).toHaveLength(3)
})

it('an application gets its secret, and its name resolves to its instances', async () => {
  await Promise.all(machines.map((machine) => cluster.sh(machine, 'fleetctl names setup')))
  await cluster.sh('m1', 'fleetctl secret init')
  await cluster.lab.run('m1', ['fleetctl', 'secret', 'set', '--yes', 'shop/password'], { input: password })
  await apply('v1')
  await untilServed('v1')
})

it('the secret is only in the memory of the machines that run the application', async () => {
  const running = await machinesWithWeb()
  for (const machine of machines) {
    const find = (folders: string) => cluster.sh(machine, `grep -rlaF -D skip ${password} ${folders} || true`)
    expect((await find('/run/fleet/secrets')) !== '', machine).toBe(running.includes(machine))
    expect(await find('/etc /var/lib/fleet /var/log /run/log /run/fleet/units')).toBe('')
    expect(await cluster.sh(machine, 'stat -f -c %T /run/fleet/secrets')).toBe('ramfs\n')
  }
})

it.each([
  'fleetctl list-units',
  'kvctl ls /',
  'ls /run/fleet/secrets',
  'cat /var/lib/fleet/trust/machine.key',
  'cat /var/lib/fleet/machine.agekey',
])('root may run "%s", and another local user may not', async (command) => {
  const words = command.split(' ')
  await cluster.lab.run('m1', words)
  expect((await cluster.lab.exec('m1', ['runuser', '-u', 'nobody', '--', ...words])).code).not.toBe(0)
})

it('the idle cluster appends nothing to its log for longer than the TTL of a machine', async () => {
  const script = `const read = () => new Promise((resolve) => require('node:http').get(
  { socketPath: '/run/cluster/store.sock', path: '/v2/keys/' }, (answer) => resolve(+answer.resume().headers['x-raft-index'])))
read().then((before) => setTimeout(async () => console.log((await read()) - before), 6000))`
  await until(async () => (await cluster.lab.run('m1', [node, '-e', script])).trim(), {
    what: 'a log that does not grow',
    is: (entries) => entries === '0',
    timeoutMs: 60_000,
  })
})

it('an idle member stays within its memory budget, names included, and its units do not inherit the tuning', async () => {
  // Anonymous memory, because the machines share the pages of files. m1 may still have the thread that planned the apply.
  const script = `for unit in fleetd fleet-dns; do grep RssAnon /proc/$(systemctl show -P MainPID $unit)/status; done`
  const anonymousMegabytes = async (machine: string): Promise<number> =>
    ((await cluster.sh(machine, script)).match(/\d+/g) ?? []).reduce((sum, kib) => sum + Number(kib) * 0.001024, 0)
  await until(() => Promise.all(['m2', 'm3'].map(anonymousMegabytes)), {
    what: 'at most 105 MB for fleetd and fleet-dns',
    is: (sizes) => sizes.every((size) => size > 0 && size <= 105),
    timeoutMs: 90_000,
  })
  const [machine = ''] = await machinesWithWeb()
  const environment = await cluster.sh(
    machine,
    `cat /proc/$(systemctl show -P MainPID 'web@*' | sort -n | tail -1)/environ`,
  )
  expect(environment.match(/CREDENTIALS_DIRECTORY|MALLOC\w+/g)).toEqual(['CREDENTIALS_DIRECTORY'])
})

it('an update reaches every instance', async () => {
  await apply('v2')
  await untilServed('v2')
})

it('the instance of a machine that loses power starts elsewhere, and the other one keeps running', async () => {
  const [lost = '', kept] = await runningWebUnits(cluster, machines)
  const survivors = machines.filter((machine) => machine !== lost.slice(0, 2))
  await cluster.lab.kill(lost.slice(0, 2))
  await untilServed('v2', survivors)
  expect(await runningWebUnits(cluster, survivors)).toContain(kept)
})
