import { DaemonError } from '@cluster/daemon'
import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import { type Handler, jsonResponse } from '@cluster/http'
import { describe, expect, it } from 'vitest'
import { createApiGate } from './api-gate.ts'
import { readCapacity } from './capacity.ts'
import {
  advertisedClientUrls,
  allowedHostHeaders,
  chooseListeners,
  chooseStoreListener,
  parseListener,
} from './listeners.ts'

const choose = (listen: readonly string[], insecureAllowNetwork = false, environment: Record<string, string> = {}) =>
  chooseListeners({ listen, insecureAllowNetwork }, { environment, pid: 7 })

describe('where the API listens', () => {
  it('is a unix socket unless told otherwise', () => {
    expect(choose([])).toEqual([{ kind: 'unix', path: '/run/fleet.sock', mode: 0o660 }])
  })

  it('are the sockets of systemd, and what is configured beside them', () => {
    const environment = { LISTEN_PID: '7', LISTEN_FDS: '2' }
    expect(choose([], false, environment).map(({ kind }) => kind)).toEqual(['fd', 'fd'])
    expect(choose(['127.0.0.1:1'], false, environment)).toHaveLength(3)
    expect(choose([], false, { LISTEN_PID: '8', LISTEN_FDS: '2' }).map(({ kind }) => kind)).toEqual(['unix'])
  })

  it('is not the network, unless that is asked for by name', () => {
    expect(() => choose(['0.0.0.0:49153'])).toThrow('can be reached from the network')
    expect(choose(['0.0.0.0:49153'], true)).toHaveLength(1)
    expect(choose(['127.0.0.1:49153', 'unix:///run/x.sock'])).toHaveLength(2)
  })

  it('may be the network over https, where clients need a certificate or a token', () => {
    const secure = (given: Record<string, string>) =>
      chooseListeners(
        { listen: ['https://0.0.0.0:49153'], insecureAllowNetwork: false, ...given },
        { environment: {}, pid: 7 },
      )
    expect(secure({ apiCertfile: 'a.crt', apiCafile: 'ca.crt' })).toEqual([
      { kind: 'tcp', host: '0.0.0.0', port: 49153, isSecure: true },
    ])
    expect(secure({ apiCertfile: 'a.crt' })).toHaveLength(1)
    expect(() => secure({ apiCafile: 'ca.crt' })).toThrow('there is no certificate for it')
  })

  it('is refused when it is no address', () => {
    expect(() => choose(['nonsense'])).toThrow('"nonsense"')
  })
})

it.each([
  ['', undefined],
  ['127.0.0.1:2379', { kind: 'tcp', host: '127.0.0.1', port: 2379 }],
  ['http://localhost:2379/', { kind: 'tcp', host: 'localhost', port: 2379 }],
])('the embedded store told to serve at %j listens at %j', (storeListen, address) => {
  expect(chooseStoreListener({ storeListen, insecureAllowNetwork: false })).toEqual(address)
})

it('the embedded store is not served to the network, unless that is asked for by name', () => {
  const storeListen = '0.0.0.0:2379'
  expect(() => chooseStoreListener({ storeListen, insecureAllowNetwork: false })).toThrow('from the network')
  expect(chooseStoreListener({ storeListen, insecureAllowNetwork: true })).toMatchObject({ host: '0.0.0.0' })
  expect(() => chooseStoreListener({ storeListen: 'https://a:1', insecureAllowNetwork: true })).toThrow('store_listen')
  const withoutAuthority = { storeListen: 'https://0.0.0.0:1', apiCertfile: 'a.crt', insecureAllowNetwork: false }
  expect(() => chooseStoreListener(withoutAuthority)).toThrow('from the network')
})

it.each([
  ['listen', 'http', 'ca.crt'],
  ['store_listen', 'http', 'ca.crt'],
  ['peers', 'http', 'ca.crt'],
  ['peers', 'https', ''],
])('%s is not served to the network over %s with the CA %j', (option, scheme, apiCafile) => {
  const config = { insecureAllowNetwork: false, apiCertfile: 'a.crt', apiCafile }
  expect(() => parseListener(option, `${scheme}://10.0.0.1:1`, config)).toThrow('from the network')
})

it('host names are checked on network addresses only if there is a whitelist', () => {
  expect(allowedHostHeaders({ hostWhitelist: [] }).hostsEverywhere).toBe(false)
  expect(allowedHostHeaders({ hostWhitelist: ['a.example'] }).hostsEverywhere).toBe(true)
})

it('other sites may link only to the console', () => {
  expect(allowedHostHeaders({ hostWhitelist: [] }).publicPaths).toEqual(['/console/'])
})

it.each([
  ['0.0.0.0:2379', '10.1.2.3', ['http://10.1.2.3:2379']],
  ['[::]:2379', 'fd00::3', ['http://[fd00::3]:2379']],
  ['10.1.2.9:2379', '10.1.2.3', undefined],
])('the embedded store that listens on %s is published where other machines reach it', (storeListen, publicIp, urls) =>
  expect(advertisedClientUrls(chooseStoreListener({ storeListen, insecureAllowNetwork: true }), { publicIp })).toEqual(
    urls,
  ),
)

const mebibytes = (count: number): number => count * 2 ** 20
const service = { '/proc/self/cgroup': '0::/system.slice/fleetd.service\n' }
const ownLimit = { ...service, '/sys/fs/cgroup/system.slice/fleetd.service/memory.max': `${mebibytes(100)}\n` }

it.each<[string, Record<string, string>, Partial<Parameters<typeof readCapacity>[0]>, Record<string, number>]>([
  ['is the memory less a tenth, and all cores', {}, {}, { memory: mebibytes(9000), cpu: 800 }],
  ['keeps a reserve in bytes', {}, { reserveMemory: { bytes: mebibytes(500) } }, { memory: mebibytes(9500) }],
  ['is never negative', {}, { reserveMemory: { bytes: mebibytes(20_000) } }, { memory: 0 }],
  ['takes configured amounts as they are', {}, { resources: { memory: 7, gpu: 4 } }, { memory: 7, cpu: 800, gpu: 4 }],
  [
    "obeys a container's limits",
    {
      ...service,
      '/sys/fs/cgroup/memory.max': `${mebibytes(1000)}\n`,
      '/sys/fs/cgroup/system.slice/memory.max': 'max\n',
      '/sys/fs/cgroup/cpu.max': '150000 100000\n',
      '/sys/fs/cgroup/system.slice/cpu.max': 'max 100000\n',
    },
    {},
    { memory: mebibytes(900), cpu: 150 },
  ],
  [
    'obeys the limits of cgroup v1',
    {
      '/proc/self/cgroup': '4:memory:/box\n3:cpu,cpuacct:/box\n2:cpuset:/box\n',
      '/sys/fs/cgroup/memory/box/memory.limit_in_bytes': `${mebibytes(2000)}\n`,
      '/sys/fs/cgroup/cpu/box/cpu.cfs_quota_us': '-1\n',
      '/sys/fs/cgroup/cpu/box/cpu.cfs_period_us': '100000\n',
      '/sys/fs/cgroup/cpuset/box/cpuset.cpus': '0-1,5\n',
    },
    {},
    { memory: mebibytes(1800), cpu: 300 },
  ],
  ...[8000, 9500].map((limit): [string, Record<string, string>, object, Record<string, number>] => [
    `is the lower of the memory less the reserve, and a limit of ${limit} MiB on system.slice`,
    {
      '/proc/self/cgroup': '0::/cluster.slice/fleetd.service\n',
      '/sys/fs/cgroup/system.slice/memory.max': `${mebibytes(limit)}\n`,
    },
    {},
    { memory: mebibytes(Math.min(limit, 9000)) },
  ]),
  ["ignores the limit of fleetd's own service", ownLimit, {}, { memory: mebibytes(9000) }],
  ['obeys that limit if units are its processes', ownLimit, { unitManager: 'process' }, { memory: mebibytes(90) }],
])('the capacity %s', async (_, files, config, expected) => {
  const host = { memoryBytes: mebibytes(10_000), cores: 8, read: async (path: string) => files[path] ?? '' }
  const defaults = { reserveMemory: { percent: 10 }, resources: {}, unitManager: 'systemd' } as const
  expect(await readCapacity({ ...defaults, ...config }, host)).toMatchObject(expected)
})

describe('a fleetd that cannot serve', () => {
  const ask = (handler: Handler) => createFleetClient('test', createInProcessTransport(handler)).listMachines()
  const api: Handler = () => jsonResponse(200, {})
  const reason = new DaemonError('daemon/bad-config', '/etc/x names https://u:secret@h', { hint: 'mend it' })

  it('lets a request wait for a start that has no obstacle', async () => {
    const gate = createApiGate()
    const asked = ask(gate.handler)
    gate.open(api)
    expect(await asked).toEqual([])
  })

  it('tells waiting and later requests its reason, until that has ended', async () => {
    const gate = createApiGate()
    const waiting = ask(gate.handler)
    gate.setObstacle('file', reason)
    const answer = { code: reason.code, reasons: ['/etc/x names https://[secret]@h', 'mend it'] }
    await expect(waiting).rejects.toMatchObject({ code: 'fleet-api/unavailable', answer })
    gate.open(api)
    await expect(ask(gate.handler)).rejects.toMatchObject({ answer })
    gate.setObstacle('file', undefined)
    expect(await ask(gate.handler)).toEqual([])
  })

  it('keeps its reason from clients on the network', async () => {
    const gate = createApiGate()
    gate.setObstacle('file', reason)
    const remote = ask((request) => gate.handler({ ...request, peer: { kind: 'tcp', address: '10.0.0.9', port: 1 } }))
    await expect(remote).rejects.toMatchObject({ answer: { body: expect.not.stringContaining('/etc/x') } })
    await expect(remote).rejects.toMatchObject({ hint: expect.not.stringContaining('/etc/x') })
  })
})
