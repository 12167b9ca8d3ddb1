import { silentLogger } from '@cluster/prelude'
import { expect, it, vi } from 'vitest'
import { toFlannelConfig } from './compose.ts'
import { buildFlanneldConfig, type FlanneldConfig } from './config.ts'
import { connectStore } from './connect-store.ts'
import { readFlags } from './flags.ts'

function config(argv: readonly string[], environment: Record<string, string> = {}): FlanneldConfig {
  const outcome = readFlags(argv, environment, [], '')
  if (outcome.kind !== 'run') throw new Error(JSON.stringify(outcome))
  return buildFlanneldConfig(outcome.settings)
}

it("has flannel's defaults", () => {
  expect(config([])).toMatchObject({
    store: {
      endpoints: ['http://127.0.0.1:4001', 'http://127.0.0.1:2379'],
      prefix: '/coreos.com/network',
      username: undefined,
    },
    networks: [{ subnetFile: '/run/flannel/subnet.env' }],
    isMasquerading: false,
    isForwarding: true,
    filter: 'auto',
    filterResyncMs: 5000,
    renewMarginSeconds: 3600,
    health: undefined,
    warnings: [],
  })
})

it('uses the local store, whose owner is checked, unless endpoints are named', () => {
  expect(config([]).store.usesLocalStore).toBe(true)
  expect(config(['--etcd-endpoints=http://127.0.0.1:2379']).store.usesLocalStore).toBe(false)
})

it('the client of the default endpoint checks its owner', async () => {
  using connect = vi.spyOn(await import('@cluster/kv-client'), 'connectEtcd')
  await using _store = await connectStore(config([]).store, silentLogger)
  expect(connect.mock.lastCall).toMatchObject([{ usesLocalStore: true }])
})

it('takes an empty interface for none, as a unit has it whose variable is not set', () => {
  const { external } = config(['--iface=', '--iface-regex=', '--iface=eth1'])
  expect([external.names, external.patterns]).toEqual([['eth1'], []])
})

it.each([
  [[], true],
  [['--iface=eth1'], false],
  [['--etcd-endpoints=http://10.0.0.1:2379'], false],
])('with the flags %j, the address with which the machine has joined chooses the interface: %s', (flags, follows) =>
  expect(config(flags).external.trustDir !== undefined).toBe(follows),
)

it('joins the prefix as a path', () => {
  expect(config(['--etcd-prefix=//a/b//']).store.prefix).toBe('/a/b')
})

it('has a file for each network', () => {
  expect(config(['--networks=blue,green', '--subnet-dir=/run/nets/']).networks).toEqual([
    { name: 'blue', subnetFile: '/run/nets/blue.env' },
    { name: 'green', subnetFile: '/run/nets/green.env' },
  ])
})

it('shows no password', () => {
  const { store, warnings } = config(['--etcd-username=u'], { FLANNELD_ETCD_PASSWORD: 'hush' })
  expect([String(store.password), JSON.stringify(store), warnings]).toEqual([
    '[secret]',
    expect.not.stringContaining('hush'),
    [],
  ])
  expect(config(['--etcd-username=u', '--etcd-password=hush']).warnings).toEqual([
    expect.stringContaining('every user of this machine can read'),
  ])
})

it.each([
  [['--subnet-lease-renew-margin=0'], 'Invalid subnet-lease-renew-margin option, out of acceptable range'],
  [['--subnet-lease-renew-margin=1440'], 'Invalid subnet-lease-renew-margin option, out of acceptable range'],
  [['--public-ip=10.0.0.256'], 'invalid public IP address: 10.0.0.256'],
  [['--healthz-port=65536'], '--healthz-port is 65536'],
  [['--healthz-port=-1'], '--healthz-port is -1'],
  [['--etcd-endpoints='], '--etcd-endpoints: "" is not a valid address'],
  [['--filter=pf'], '--filter is "pf"'],
  [['--lease-lost=pray'], '--lease-lost is "pray"'],
  [['--networks=a,a'], '--networks names a twice'],
  [['--networks=../x'], '--networks: "../x" is not a valid network name'],
  [['--etcd-endpoints=10.0.0.1:2379'], '--etcd-endpoints: "10.0.0.1:2379" is not a valid address'],
  [['--etcd-endpoints=http://a:1, http://b:1'], '--etcd-endpoints: " http://b:1" is not a valid address'],
  [['--etcd-password=x'], 'a password is set for the store, but no user'],
  [
    ['--etcd-username=u', '--etcd-password=x', '--etcd-password-file=/y'],
    '--etcd-password and --etcd-password-file cannot be used together',
  ],
])('%j cannot be', (argv, message) => {
  expect(() => config(argv)).toThrow(expect.objectContaining({ code: 'flanneld/usage', message: message }))
})

it('names the variable that is wrong', () => {
  expect(() => config([], { FLANNELD_HEALTHZ_PORT: '70000' })).toThrow(
    expect.objectContaining({ code: 'flanneld/usage', message: 'FLANNELD_HEALTHZ_PORT is 70000' }),
  )
})

it.each([
  [['--etcd-cafile=/ca.pem'], 'https:'],
  [['--networks=a', '--subnet-file=/x'], '--subnet-dir'],
  [['--public-ip=10.0.0.1'], 'other machines will send to 10.0.0.1'],
])('%j is odd', (argv, part) => expect(config(argv).warnings).toEqual([expect.stringContaining(part)]))

it.each<[string, keyof ReturnType<typeof toFlannelConfig>, unknown, unknown]>([
  ['--ip-masq', 'masquerade', false, true],
  ['--iptables-forward-rules=false', 'forward', true, false],
  ['--subnet-lease-renew-margin=90', 'renewMarginMinutes', 60, 90],
  ['--iptables-resync=7', 'filterIntervalMs', 5000, 7000],
  ['--lease-lost=reallocate', 'onLeaseTaken', 'stop', 'reallocate'],
  ['--iface-wait=3', 'externalDeadlineMs', 30_000, 3000],
  ['--udp-trust-senders', 'checkSources', true, false],
])('%s changes only %s of the overlay, from %s to %s', (flag, setting, before, after) => {
  const defaults = toFlannelConfig(config([]))
  expect(defaults[setting]).toBe(before)
  expect(toFlannelConfig(config([flag]))).toEqual({ ...defaults, [setting]: after })
})

it('admits the networks of --allow-from, and refuses one with host bits', () => {
  expect(toFlannelConfig(config(['--allow-from=10.1.0.0/16,10.2.0.9/32'])).allowFrom).toEqual([
    '10.1.0.0/16',
    '10.2.0.9/32',
  ])
  expect(() => config(['--allow-from=10.2.0.9/3'])).toThrow('--allow-from is not valid')
})

it('the client logs in with the configured user', async () => {
  using connect = vi.spyOn(await import('@cluster/kv-client'), 'connectEtcd')
  await using _store = await connectStore(config(['--etcd-username=u', '--etcd-password=p']).store, silentLogger)
  expect(connect.mock.lastCall).toMatchObject([{ username: 'u', password: 'p' }])
})
