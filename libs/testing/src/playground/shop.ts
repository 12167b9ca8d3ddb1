/** A web shop on nine machines in three zones. */
import { assert } from '@cluster/prelude'
import { applyFiles, type Files } from './apply.ts'
import { type HostSpec, machineIdOf, type World } from './world.ts'

const hosts: readonly HostSpec[] = ['a', 'b', 'c'].flatMap((zone) => [
  { name: `fra-${zone}1`, metadata: { zone, disk: 'ssd', role: 'db' }, isMember: true },
  { name: `fra-${zone}2`, metadata: { zone, disk: 'ssd' } },
  { name: `fra-${zone}3`, metadata: { zone, disk: zone === 'b' ? 'ssd' : 'hdd' } },
])

/** The text of a service. */
export const service = (description: string, lines: readonly string[], fleet: readonly string[] = []): string =>
  [
    ...['[Unit]', `Description=${description}`, 'Wants=network-online.target', 'After=network-online.target', ''],
    ...['[Service]', ...lines, ''],
    ...(fleet.length > 0 ? ['[X-Fleet]', ...fleet, ''] : []),
  ].join('\n')

const daemon = (command: string, ...more: readonly string[]) => [...more, `ExecStart=${command}`, 'Restart=always']

/** The application `shop`. In a bad version, the storefront cannot reach its API. */
export const shopFiles = (version: number, isBad = false): Files => ({
  'web@.service': service(
    'Storefront %i',
    daemon(
      '/opt/shop/bin/web',
      'DynamicUser=yes',
      `Environment=VERSION=2.${version}`,
      `Environment=API_HOST=${isBad ? 'api.invalid' : 'api.shop.internal'}`,
    ),
    ['Replicas=5', 'Port=auto', 'HealthCheck=http /healthz', 'ReadyTimeoutSec=20', 'DrainSec=2', 'Spread=zone'],
  ),
  'api@.service': service('Shop API %i', daemon('/opt/shop/bin/api', 'DynamicUser=yes'), [
    'Replicas=4',
    'Port=auto',
    'HealthCheck=http /healthz',
    'Conflicts=api@*.service',
  ]),
})

const applications: Readonly<Record<string, Files>> = {
  shop: shopFiles(0),
  jobs: { 'worker@.service': service('Job worker %i', daemon('/opt/shop/bin/worker'), ['Replicas=7']) },
  monitoring: {
    'prometheus.service': service('Prometheus', daemon('/usr/bin/prometheus'), ['MachineMetadata=disk=hdd']),
    'grafana.service': service('Grafana', daemon('/usr/sbin/grafana-server'), ['MachineOf=prometheus.service']),
    'node-exporter.service': service('Machine metrics', daemon('/usr/bin/node_exporter'), ['Global=true']),
    'vector.service': service('Log shipper', daemon('/usr/bin/vector'), ['Global=true']),
  },
}

const postgres = service('PostgreSQL %i', daemon('/usr/lib/postgresql/17/bin/postgres', 'User=postgres'), [
  'MachineMetadata=role=db',
  'Conflicts=postgres@*.service',
])
const pgbouncer = service('Connection pool %i', daemon('/usr/sbin/pgbouncer /etc/pgbouncer.ini'), [
  'MachineOf=postgres@%i.service',
])
const search = service('Search index, shard %i', daemon('/opt/search/bin/serve --shard %i', 'User=search'), [
  'MachineMetadata=disk=ssd',
  'Conflicts=search@*.service',
  'Conflicts=postgres@*.service',
])
const mailer = service('Order confirmations', ['Environment=SMTP_HOST=smtp.invalid', 'ExecStart=/usr/bin/mailer'])
const backup = service(
  'Database backup',
  ['Type=oneshot', 'ExecStart=/opt/shop/bin/backup'],
  ['MachineMetadata=disk=hdd'],
)

const users = { ann: ['admin'], jonas: ['admin'], deploy: ['deployer'], mia: ['operator:web@*'], support: ['viewer'] }

/** Starts the machines and units. `search@4` waits, `mailer` fails, and `fra-b3` is cordoned. */
export async function buildShop(world: World): Promise<undefined> {
  for (const host of hosts) await world.add(host)
  await world.pass(1000)
  const ann = world.clientOf('ann')
  const start = (name: string, text: string) => world.wait(ann.putUnit(name, { text, targetState: 'launched' }))
  async function startInstances(name: string, text: string): Promise<void> {
    await world.wait(ann.putUnit(`${name}@.service`, { text }))
    for (const instance of [1, 2, 3]) await start(`${name}@${instance}.service`, text)
  }
  for (const [user, roles] of Object.entries(users)) await world.wait(ann.setRoles(user, roles))
  await world.wait(ann.switchAccess(true))

  await startInstances('postgres', postgres)
  await startInstances('pgbouncer', pgbouncer)
  for (const name of ['redis', 'invoices', 'thumbnails'])
    await start(`${name}.service`, service(`The shop's ${name}`, daemon(`/usr/bin/${name}`)))
  for (const [name, files] of Object.entries(applications)) {
    const problems = await world.wait(applyFiles(world.clientOf('deploy'), name, files))
    assert(problems.length === 0, problems.join('\n'))
  }
  await world.pass(13_000)
  await world.wait(world.clientOf('jonas').cordon({ machineId: machineIdOf('fra-b3'), drain: false }))
  await startInstances('search', search)
  await start('backup.service', backup)
  await world.pass(1000)
  await start('search@4.service', search)
  await start('mailer.service', mailer)
  await world.pass(5000)
}
