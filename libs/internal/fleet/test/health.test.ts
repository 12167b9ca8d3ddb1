/** Health checks, ports and the drain on whole clusters, as a client of the API sees them. */
import { type FleetUnitState, isUnitReady } from '@cluster/fleet-api'
import { sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'

const prefix = '/_coreos.com/fleet'
const web = (...lines: readonly string[]) => sleepServiceText('Port=http:auto', 'HealthCheck=http /healthz', ...lines)

async function stateOf(cluster: TestCluster, unit = 'web.service'): Promise<FleetUnitState> {
  const [state] = await cluster.wait(cluster.client.listStates({ unit }))
  if (state === undefined) throw new Error(`${unit} has no state`)
  return state
}

/** The states of web.service that are written while `work` runs. */
async function statesWritten(cluster: TestCluster, work: () => Promise<unknown>): Promise<readonly string[]> {
  const { revision } = await cluster.store.range(prefix)
  const stop = new AbortController()
  const written: string[] = []
  const listening = (async () => {
    for await (const events of cluster.store.watch(`${prefix}/states/web.service`, revision, stop.signal)) {
      for (const event of events) written.push(JSON.stringify(event))
    }
  })()
  await work()
  stop.abort()
  await listening
  return written
}

it('a check with a URL goes to the instance, with the host name', async () => {
  const probes: unknown[] = []
  await using cluster = await startCluster({ size: 1, health: (probe) => void probes.push(probe) })
  await cluster.put('web.service', web('HealthCheck=http https://shop.example.org/up'))
  await cluster.clock.advance(1000)
  expect(probes[0]).toMatchObject({
    address: '10.0.0.1',
    port: 20_000,
    path: '/up',
    host: 'shop.example.org',
    isHttps: true,
  })
})

it('behind NAT, a check goes to the address that the machine has', async () => {
  const probes: unknown[] = []
  await using cluster = await startCluster({ size: 1, health: (probe) => void probes.push(probe) })
  cluster.machine(0).fleet().reconfigure({ localIp: '192.168.0.5' })
  await cluster.put('web.service', web())
  await cluster.clock.advance(1000)
  expect(probes[0]).toMatchObject({ address: '192.168.0.5' })
})

it("a unit is ready at the first success, and is probed on its machine's address and port", async () => {
  const probes: unknown[] = []
  await using cluster = await startCluster({ size: 1, health: (probe) => void probes.push(probe) })
  cluster.machine(0).failCheck('web.service', 'connection refused')
  await cluster.put('web.service', web())
  await cluster.clock.advance(3000)
  const starting = await stateOf(cluster)
  expect(starting).toMatchObject({
    activeState: 'active',
    report: { health: { status: 'starting', text: 'connection refused' }, start: { status: 'pending' } },
  })
  expect(isUnitReady(starting)).toBe(false)

  cluster.machine(0).failCheck('web.service', undefined)
  await cluster.clock.advance(300)
  expect((await stateOf(cluster)).report).toMatchObject({
    health: { status: 'passing' },
    ports: { http: 20_000 },
    start: { status: 'succeeded' },
    startedAtMs: starting.report?.startedAtMs ?? Number.NaN,
  })
  expect(probes).toMatchObject([{ kind: 'http', address: '10.0.0.1', port: 20_000, path: '/healthz', timeoutMs: 2000 }])
})

it('three failures in a row end readiness, and restart nothing', async () => {
  const failures: string[] = []
  await using cluster = await startCluster({ size: 1, health: () => failures.shift() })
  await cluster.put('web.service', web())
  await cluster.clock.advance(5000)
  const { report } = await stateOf(cluster)
  failures.push('500', '500')
  expect(await statesWritten(cluster, () => cluster.clock.advance(20_000))).toEqual([])

  failures.push('500', '500', '503')
  const written = await statesWritten(cluster, () => cluster.clock.advance(20_000))
  expect(written).toEqual([expect.stringMatching(/failing.*503/), expect.stringContaining('passing')])
  expect((await stateOf(cluster)).report).toEqual(report)
})

it('a failure text that varies is not written at every probe', async () => {
  let count = 0
  await using cluster = await startCluster({ size: 1, health: () => `failure ${count++}` })
  await cluster.put('web.service', web('ReadyTimeoutSec=1h'))
  await cluster.clock.advance(5000)
  expect(await statesWritten(cluster, () => cluster.clock.advance(60_000))).toEqual([])
  expect(count).toBeGreaterThan(240)
})

it('a start fails with the latest text of the check after ReadyTimeoutSec=, and succeeds when the check passes', async () => {
  await using cluster = await startCluster({ size: 1 })
  cluster.machine(0).failCheck('web.service', 'connection refused')
  await cluster.put('web.service', web('ReadyTimeoutSec=20'))
  await cluster.clock.advance(5000)
  cluster.machine(0).failCheck('web.service', 'GET /healthz: 500')
  await cluster.clock.advance(14_000)
  expect((await stateOf(cluster)).report?.start).toEqual({ status: 'pending' })
  await cluster.clock.advance(2000)
  expect((await stateOf(cluster)).report).toMatchObject({
    health: { status: 'failing', text: 'GET /healthz: 500' },
    start: { status: 'failed', reason: { kind: 'not-ready', text: 'it is not ready after 20 s: GET /healthz: 500' } },
  })
  cluster.machine(0).failCheck('web.service', undefined)
  await cluster.clock.advance(3000)
  expect((await stateOf(cluster)).report?.start?.status).toBe('succeeded')
})

it.each(['stopForRestart', 'kill'] as const)(
  'a ready unit stays ready when fleetd comes back after %s',
  async (end) => {
    await using cluster = await startCluster({ size: 1 })
    await cluster.put('web.service', web())
    await cluster.clock.advance(5000)
    const { health, ports, startedAtMs } = (await stateOf(cluster)).report ?? {}
    await cluster.machine(0)[end]()
    cluster.machine(0).failCheck('web.service', 'no answer')
    await cluster.machine(0).start()
    await cluster.clock.advance(3000)
    expect(health).toEqual({ status: 'passing' })
    expect((await stateOf(cluster)).report).toMatchObject({ health, ports, startedAtMs })
    await cluster.clock.advance(6000)
    expect((await stateOf(cluster)).report?.health).toEqual({ status: 'failing', text: 'no answer' })
  },
)

it('a run that began while fleetd was away does not inherit the health of the run before', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('web.service', web().replace('[Service]', '[Service]\nRestart=always'))
  await cluster.clock.advance(5000)
  await cluster.machine(0).stopForRestart()
  cluster.machine(0).systemd.crash('web.service')
  cluster.machine(0).failCheck('web.service', 'no answer')
  await cluster.machine(0).start()
  await cluster.clock.advance(500)
  expect(await stateOf(cluster)).toMatchObject({ activeState: 'active', report: { health: { status: 'starting' } } })
})

it('a unit that is stopped is not ready at once, and gets its signal after DrainSec=', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('web.service', web('DrainSec=3'))
  await cluster.clock.advance(5000)
  await cluster.put('web.service', web('DrainSec=3'), 'loaded')
  await cluster.clock.advance(100)
  expect(isUnitReady(await stateOf(cluster))).toBe(false)
  await cluster.clock.advance(2500)
  expect(cluster.runsOn('web.service')).toEqual([0])
  await cluster.clock.advance(1000)
  expect(cluster.runsOn('web.service')).toEqual([])
})

it('in a shutdown, fleetd stays until a global unit has drained', async () => {
  await using cluster = await startCluster({ size: 2 })
  await cluster.put('web.service', web('Global=true', 'DrainSec=20'))
  await cluster.clock.advance(5000)
  const shutDown = cluster.machine(1).shutDown()
  await cluster.clock.advance(15_000)
  const states = await cluster.wait(cluster.client.listStates({ unit: 'web.service' }))
  expect(states.map(({ activeState }) => activeState)).toEqual(['active', 'deactivating'])
  await cluster.wait(shutDown)
})

it('an idle cluster with health checks writes no more than one without', async () => {
  const idleWrites = async (text: string): Promise<number> => {
    await using cluster = await startCluster({ size: 2 })
    for (const name of ['a', 'b', 'c']) await cluster.put(`${name}.service`, text)
    await cluster.clock.advance(10_000)
    const before = (await cluster.store.range(prefix)).revision
    await cluster.clock.advance(240_000)
    return (await cluster.store.range(prefix)).revision - before
  }
  expect(await idleWrites(web())).toBeLessThanOrEqual(await idleWrites(sleepServiceText()))
})
