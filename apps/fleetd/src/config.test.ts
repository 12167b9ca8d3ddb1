import { readConfig } from '@cluster/daemon'
import { defaultBrakePolicy } from '@cluster/scheduler/internal'
import { describe, expect, it } from 'vitest'
import {
  checkConfig,
  configDeclaration,
  type FleetdConfig,
  ineffectiveOptionWarnings,
  rescheduleBrakePolicy,
  usesLocalStore,
} from './config.ts'
import { chooseRebooter, rebootSettings } from './reboots.ts'

const read = async (argv: readonly string[], environment: Record<string, string> = {}): Promise<FleetdConfig> => {
  // A file that is not there, so that the machine's own configuration plays no part.
  const outcome = await readConfig(
    { ...configDeclaration, defaultFile: '/nonexistent/fleet.conf' },
    { argv, environment },
  )
  if (outcome.kind === 'run') return outcome.values
  throw new Error('prints')
}

const check = async (argv: readonly string[], environment: Record<string, string> = {}): Promise<void> => {
  const outcome = await readConfig(
    { ...configDeclaration, defaultFile: '/nonexistent/fleet.conf' },
    { argv, environment },
  )
  if (outcome.kind === 'run') checkConfig(outcome)
}

describe('agent_shared_prefixes', () => {
  it('is /services and /domains, unless it is emptied', async () => {
    expect((await read([])).agentSharedPrefixes).toEqual(['/services', '/domains'])
    expect((await read(['--agent-shared-prefixes='])).agentSharedPrefixes).toEqual([])
  })

  it.each(['/_coreos.com/fleet-data', '/coreos.com'])('may not include %s', async (prefix) => {
    await expect(check(['--store-dir=/store', `--agent-shared-prefixes=/services,${prefix}`])).rejects.toThrow(
      'overlaps',
    )
  })
})

it('uses the local store, whose owner is checked, unless endpoints are named', async () => {
  expect(usesLocalStore(await read([]))).toBe(true)
  expect(usesLocalStore(await read(['--etcd-servers=http://127.0.0.1:2379']))).toBe(false)
})

it('opens no port and lists no host name by default', async () => {
  expect(await read([])).toMatchObject({
    insecureAllowNetwork: false,
    listen: [],
    storeListen: '',
    fleetlockListen: '',
    hostWhitelist: [],
  })
})

describe('the configuration', () => {
  it('has fleet 1.0 defaults, but a shorter TTL', async () => {
    const config = await read([])
    expect(config).toMatchObject({
      etcdServers: ['http://127.0.0.1:2379', 'http://127.0.0.1:4001'],
      etcdKeyPrefix: '/_coreos.com/fleet/',
      etcdRequestTimeout: 1,
      engineReconcileInterval: 2,
      agentTtl: 5000,
      tokenLimit: 100,
      unitsDirectory: '/run/fleet/units/',
      drainOnStop: false,
      insecureAllowNetwork: false,
      listen: [],
    })
  })

  it('has the brake of the planner, with another share or window, or none', async () => {
    expect(rescheduleBrakePolicy(await read([]))).toEqual(defaultBrakePolicy)
    expect(rescheduleBrakePolicy(await read(['--brake-share=0.5', '--brake-window=5m']))).toEqual({
      movedShareMax: 0.5,
      windowMs: 300_000,
      freeLosses: 1,
    })
    expect(rescheduleBrakePolicy(await read([], { FLEET_BRAKE: 'false' }))).toBe('off')
    await expect(read(['--brake-share=1.5'])).rejects.toMatchObject({ code: 'daemon/bad-config' })
  })

  it.each([
    ['role=a role=b', 'role has the value “a role=b”, which no unit can ask for: put a comma between pairs'],
    ['role=a,role=b', 'role is given twice, and only role=b counts'],
    ['ram>=2048', '“ram>” is the key here: “=” is the only operator'],
    ['ssd=', 'ssd has no value'],
  ])('metadata %s is taken, and the log says what the syntax is', async (metadata, remark) => {
    const argv = ['--metadata', metadata]
    const outcome = await readConfig(
      { ...configDeclaration, defaultFile: '/nonexistent/fleet.conf' },
      { argv, environment: {} },
    )
    expect(outcome.kind === 'run' && outcome.warnings).toEqual([
      expect.stringContaining(`flag --metadata: metadata: ${remark}`),
    ])
  })

  it('takes every key by its old name', async () => {
    const config = await read([], {
      FLEET_ETCD_SERVERS: '["http://a:2379", "http://b:2379"]',
      FLEET_METADATA: 'az=a, disk=ssd',
      FLEET_AGENT_TTL: '1m30s',
      FLEET_DISABLE_ENGINE: 'T',
      FLEET_PUBLIC_IP: '10.0.0.1',
    })
    expect(config.etcdServers).toEqual(['http://a:2379', 'http://b:2379'])
    expect([...config.metadata]).toEqual([
      ['az', 'a'],
      ['disk', 'ssd'],
    ])
    expect(config).toMatchObject({ agentTtl: 90_000, disableEngine: true, publicIp: '10.0.0.1' })
  })

  it.each([
    [['--agent-ttl=30'], 'agent_ttl'],
    [['--agent-ttl=1500ms'], 'whole seconds'],
    [['--token-limit=0'], '1 to 65535'],
    [['--etcd-servers='], 'at least one endpoint'],
    [['--engine-reconcile-interval=x'], 'expected a number'],
    [['--unit-manager=docker'], 'expected one of systemd, process'],
    [['--agent-view=cluster'], 'expected one of auto, slice'],
    [['--process-dir=units'], 'expected an absolute path'],
    [['--machine-id=12'], '32 lower-case hex digits'],
    [['--host-name=a b'], 'letters, digits, dots and dashes'],
  ])('%j is refused with its place: %s', async (argv, words) => {
    await expect(read(argv)).rejects.toThrow(words)
  })

  it('refuses --systemd-user with a remedy, unless it is off', async () => {
    await expect(read(['--systemd-user'])).rejects.toThrow(/remove this setting.*unit_manager = process/)
    await check(['--systemd-user=false'])
    const help = await readConfig(configDeclaration, { argv: ['--help'], environment: {} })
    expect(JSON.stringify(help)).toContain('--store-dir')
    expect(JSON.stringify(help)).not.toContain('systemd-user')
  })

  it('refuses peers without trust_dir, and names every setting that "cluster init" would refuse', async () => {
    await expect(check(['--store-dir=/store', '--peers=https://10.0.0.1:2380'])).rejects.toMatchObject({
      hint: expect.stringContaining('remove peers, peer_address, store_dir, store_listen and join_listen, then'),
    })
  })

  it('warns about options that have no effect', async () => {
    expect(ineffectiveOptionWarnings(await read([]))).toEqual([])
    expect(ineffectiveOptionWarnings(await read(['--enable-grpc', '--verify-units']))).toHaveLength(2)
  })

  it('has units run by systemd and the store elsewhere, unless told otherwise', async () => {
    const config = await read([])
    expect(config).toMatchObject({ unitManager: 'systemd', processDir: '/run/fleet/process', storeDir: '' })
    const other = await read(['--unit-manager=process', '--process-environment=A=1,B=http://x:1/y'])
    expect([...other.processEnvironment]).toEqual([
      ['A', '1'],
      ['B', 'http://x:1/y'],
    ])
    expect(ineffectiveOptionWarnings(other)).toEqual([])
  })

  it('refuses an embedded store together with an external one', async () => {
    await check(['--store-dir=/tmp/store', '--store-listen=127.0.0.1:2379'])
    await expect(check(['--store-dir=/s'], { FLEET_ETCD_SERVERS: 'http://a:2379' })).rejects.toThrow(
      'store_dir (flag --store-dir) and etcd_servers (environment FLEET_ETCD_SERVERS) cannot be used together',
    )
    await expect(check(['--store-listen=127.0.0.1:2379'])).rejects.toThrow('store_listen needs store_dir')
    await expect(check(['--peers=127.0.0.1:2380'])).rejects.toThrow('peers needs store_dir')
  })

  it('refuses members of a store that have not joined by a token', async () => {
    const member = ['--store-dir=/s', '--peers=https://10.0.0.1:2380']
    await check([...member, '--trust-dir=/t'])
    await expect(check(member)).rejects.toMatchObject({ hint: expect.stringContaining('fleetctl cluster init') })
  })

  it.each([
    [['--unit-manager=process', '--units-directory=/x'], 'units_directory'],
    [['--process-dir=/x'], 'process_dir'],
    [['--process-environment=A=1'], 'process_environment'],
    [['--api-cafile=ca.crt', '--listen=unix:///run/a.sock,127.0.0.1:49153'], 'api_cafile'],
    [['--store-dir=/x', '--etcd-username=root'], 'etcd_username'],
  ])('%j has an option without effect: %s', async (argv, name) => {
    expect(ineffectiveOptionWarnings(await read(argv))).toEqual([expect.stringContaining(name)])
  })
})

it('a member makes a backup each day, and keeps five', async () => {
  expect(await read([])).toMatchObject({ backupInterval: 86_400_000, backupKeep: 5 })
})

describe('reboots', () => {
  it('happen one at a time and only on request by default', async () => {
    expect(rebootSettings(await read([]))).toEqual({
      rebootSlots: 1,
      rebootsWhenRequired: false,
      rebootWindow: 'always',
    })
  })

  it('follow reboot, reboot_slots and reboot_window', async () => {
    const config = await read(['--reboot=when-required', '--reboot-slots=3', '--reboot-window=Sun 03:00 2h'])
    expect(rebootSettings(config)).toEqual({
      rebootSlots: 3,
      rebootsWhenRequired: true,
      rebootWindow: { weekdays: [0], startMs: 3 * 3_600_000, lengthMs: 2 * 3_600_000 },
    })
    expect(chooseRebooter(config, 0)).toHaveProperty('reboot')
  })

  it.each([
    [['--unit-manager=process'], 0, 'without systemd'],
    [['--reboot=when-required'], 1000, 'root'],
    [['--reboot=off'], 0, 'reboot = off'],
  ])('with %j and the user %i, fleetd has no way to reboot its host', async (argv, userId, reason) => {
    expect(chooseRebooter(await read(argv), userId)).toEqual({ refusal: expect.stringContaining(reason) })
  })

  it.each([
    ['--reboot-window=Sun 03:00', /HH:MM LENGTH/],
    ['--fleetlock-listen=0.0.0.0:3333', /loopback/],
  ])('%s is refused', async (flag, expected) => {
    await expect(read([flag])).rejects.toThrow(expected)
  })
})
