/** A web shop on nine machines in three zones. */
import { assert } from '@cluster/prelude'
import { applyFiles, type Files } from './apply.ts'
import { capacityOf, type HostSpec, machineIdOf, type World } from './world.ts'

const hosts: readonly HostSpec[] = ['a', 'b', 'c'].flatMap((zone) => [
  { name: `fra-${zone}1`, metadata: { zone, disk: 'ssd', role: 'db' }, capacity: capacityOf(16, 8), isMember: true },
  { name: `fra-${zone}2`, metadata: { zone, disk: 'ssd' }, capacity: { ...capacityOf(8, 4), gpu: 1 } },
  { name: `fra-${zone}3`, metadata: { zone, disk: zone === 'b' ? 'ssd' : 'hdd' }, capacity: capacityOf(8, 4) },
])

/** The text of a service. */
export const service = (description: string, lines: readonly string[], fleet: readonly string[] = []): string =>
  [
    ...['[Unit]', `Description=${description}`, 'Wants=network-online.target', 'After=network-online.target', ''],
    ...['[Service]', ...lines, ''],
    ...(fleet.length > 0 ? ['[X-Fleet]', ...fleet, ''] : []),
  ].join('\n')

const daemon = (command: string, ...more: readonly string[]) => [...more, `ExecStart=${command}`, 'Restart=always']

const needs = (memory: string, cpu: string) => [`Memory=${memory}`, `CPU=${cpu}`]

/** The application `shop`. In a bad version, the storefront cannot reach its API. */
export const shopFiles = (version: number, isBad = false): Files => ({
  'web@.service': service(
    'Storefront %i',
    daemon(
      '/opt/shop/bin/web',
      'DynamicUser=yes',
      `Environment=VERSION=2.${version}`,
      `Environment=API_HOST=${isBad ? 'api.invalid' : 'api.cluster.internal'}`,
    ),
    [
      ...[
        'Replicas=5',
        'Port=http:auto',
        'HealthCheck=http /healthz',
        'ReadyTimeoutSec=20',
        'DrainSec=2',
        'Spread=zone',
      ],
      ...[...needs('512M', '50%'), 'Secret=session-key'],
    ],
  ),
  'api@.service': service('Shop API %i', daemon('/opt/shop/bin/api', 'DynamicUser=yes'), [
    'Replicas=4',
    'Port=http:8080',
    'HealthCheck=http /healthz',
    'Conflicts=api@*.service',
    ...needs('1G', '100%'),
    'Secret=db-password payment-token',
  ]),
})

const applications: Readonly<Record<string, Files>> = {
  shop: shopFiles(0),
  jobs: {
    'worker@.service': service('Job worker %i', daemon('/opt/shop/bin/worker'), [
      'Replicas=7',
      ...needs('768M', '50%'),
    ]),
  },
  monitoring: {
    'prometheus.service': service('Prometheus', daemon('/usr/bin/prometheus'), [
      'MachineMetadata=disk=hdd',
      'Port=http:9090',
      ...needs('3G', '100%'),
    ]),
    'grafana.service': service('Grafana', daemon('/usr/sbin/grafana-server'), [
      'MachineOf=prometheus.service',
      ...needs('256M', '20%'),
      'Secret=admin-password',
    ]),
    'node-exporter.service': service('Machine metrics', daemon('/usr/bin/node_exporter'), [
      'Global=true',
      ...needs('64M', '5%'),
    ]),
    'vector.service': service('Log shipper', daemon('/usr/bin/vector'), ['Global=true', ...needs('192M', '10%')]),
  },
}

const postgres = service('PostgreSQL %i', daemon('/usr/lib/postgresql/17/bin/postgres', 'User=postgres'), [
  'MachineMetadata=role=db',
  'Conflicts=postgres@*.service',
  ...needs('8G', '400%'),
])
const pgbouncer = service('Connection pool %i', daemon('/usr/sbin/pgbouncer /etc/pgbouncer.ini'), [
  'MachineOf=postgres@%i.service',
])
const search = service('Search index, shard %i', daemon('/opt/search/bin/serve --shard %i', 'User=search'), [
  'MachineMetadata=disk=ssd',
  'Conflicts=search@*.service',
  'Conflicts=postgres@*.service',
  ...needs('2G', '100%'),
])
const mailer = service('Order confirmations', ['Environment=SMTP_HOST=smtp.invalid', 'ExecStart=/usr/bin/mailer'])
const backup = service(
  'Database backup',
  ['Type=oneshot', 'ExecStart=/opt/shop/bin/backup'],
  ['MachineMetadata=disk=hdd'],
)

const singles = { redis: [], invoices: needs('1G', '25%'), thumbnails: [...needs('512M', '50%'), 'Resource=gpu=1'] }
const secrets = { shop: ['db-password', 'payment-token', 'session-key'], monitoring: ['admin-password'] }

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
  for (const [name, keys] of Object.entries(singles))
    await start(`${name}.service`, service(`The shop's ${name}`, daemon(`/usr/bin/${name}`), keys))
  await world.wait(ann.createSecretKey({}))
  for (const [application, names] of Object.entries(secrets))
    for (const name of names) await world.wait(ann.setSecret(application, { name, base64: btoa(`value of ${name}`) }))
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
