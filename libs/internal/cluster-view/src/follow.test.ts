import { createFleetClient, createInProcessTransport, type FleetTransport } from '@cluster/fleet-api'
import { createTestCluster, type TestClusterOptions } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { createFollower } from './follow.ts'

const text = '[Service]\nExecStart=/bin/sleep infinity\n'

/** A follower of the first machine, whose clock is wrong by an hour, over a network that the test controls. */
async function follow(options: TestClusterOptions = { machines: 2 }) {
  const cluster = await createTestCluster(options)
  const network = { open: 0, received: '', isSilent: false, sleptMs: 0, reply: undefined as FleetTransport | undefined }
  const direct = createInProcessTransport((request) => cluster.machine(0).fleet().api(request))
  const transport: FleetTransport = async (request) => {
    const response = await (network.reply ?? direct)(request)
    const { stream } = response
    if (stream === undefined) return response
    network.open++
    request.signal?.addEventListener('abort', () => network.open--)
    async function* tapped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        if (network.isSilent) continue
        network.received += new TextDecoder().decode(chunk)
        yield chunk
      }
    }
    return { ...response, stream: tapped(stream) }
  }
  const clock = { ...cluster.clock, nowMs: () => cluster.clock.nowMs() + 3_600_000 + network.sleptMs }
  const fleet = createFleetClient('fleetd', transport, { clock })
  let onChange = (): void => undefined
  const follower = createFollower({ fleet, clock, onChange: () => onChange() })
  const stop = new AbortController()
  const running = follower.run(stop.signal)
  const becomes = (kind: string): Promise<void> =>
    cluster.wait(
      new Promise((resolve) => {
        onChange = () => follower.connection().kind === kind && resolve()
        onChange()
      }),
    )
  return {
    cluster,
    clock,
    follower,
    network,
    becomes,
    start: (name: string) => cluster.wait(cluster.client.putUnit(name, { text, targetState: 'launched' })),
    async [Symbol.asyncDispose]() {
      stop.abort()
      await running
      await cluster[Symbol.asyncDispose]()
    },
  }
}

const replyWith =
  (status: number): FleetTransport =>
  async () => ({ status, body: '', warnings: [] })

it("has the cluster's details and the server's time, whatever the own clock says", async () => {
  await using test = await follow({ machines: 2, config: { clusterName: 'shop-prod', brake: 'off' } })
  await test.becomes('live')
  const { id } = test.cluster.machine(0)
  expect(test.follower.data()?.details).toMatchObject({ name: 'shop-prod', servedBy: id, brakePolicy: 'off' })
  expect(test.follower.serverNowMs()).toBe(test.cluster.clock.nowMs())
})

it('tells the age of its data if it is slow to catch up after a pause', async () => {
  await using test = await follow()
  const { follower, network, cluster, clock } = test
  await test.becomes('live')
  const lastLiveAtMs = clock.nowMs()
  follower.setPaused(true)
  await cluster.clock.advance(2000)
  network.isSilent = true
  follower.setPaused(false)
  await cluster.clock.advance(500)
  expect(follower.connection()).toEqual({ kind: 'paused' })
  await cluster.clock.advance(1000)
  expect(follower.connection()).toEqual({ kind: 'paused', lines: [], lastLiveAtMs })
})

it('closes its one stream while it is paused, is not live until it has caught up, and gets only the changes', async () => {
  await using test = await follow()
  const { follower, network, cluster } = test
  await test.start('old.service')
  await test.becomes('live')
  await cluster.clock.advance(10_000)
  expect(network.open).toBe(1)
  follower.setPaused(true)
  await test.start('new.service')
  await cluster.clock.advance(60_000)
  expect([network.open, follower.connection().kind, follower.data()?.units.size]).toEqual([0, 'paused', 1])

  network.received = ''
  follower.setPaused(false)
  expect(follower.connection().kind).toBe('paused')
  await test.becomes('live')
  const { units } = follower.data() ?? {}
  expect(units?.get('new.service')?.options).toHaveLength(1)
  expect(units?.get('new.service')?.options).toBe(units?.get('old.service')?.options)
  expect(network.received).not.toMatch(/reset|old\.service|ExecStart/)
  expect(network.open).toBe(1)
})

it('takes a stream that is open and silent for lost, dates the data by its last batch, and recovers', async () => {
  await using test = await follow()
  await test.becomes('live')
  const silentFromMs = test.clock.nowMs()
  test.network.isSilent = true
  await test.cluster.clock.advance(30_000)
  expect(test.follower.connection().kind).toBe('live')
  await test.cluster.clock.advance(6000)
  const connection = test.follower.connection()
  expect(connection).toMatchObject({
    kind: 'disconnected',
    lines: expect.arrayContaining([expect.stringMatching(/35 s/)]),
  })
  expect('lines' in connection && connection.lastLiveAtMs).toBeLessThanOrEqual(silentFromMs)
  expect(test.follower.data()?.machines.size).toBe(2)
  test.network.isSilent = false
  await test.becomes('live')
})

it('notices within a second after a sleep, in which timers have stood still, that it has heard nothing', async () => {
  await using test = await follow()
  await test.becomes('live')
  await test.cluster.clock.advance(100)
  Object.assign(test.network, { isSilent: true, sleptMs: 3_600_000 })
  await test.cluster.clock.advance(1000)
  expect(test.follower.connection().kind).toBe('disconnected')
})

it('says that the store is away for as long as it is, and keeps the data', async () => {
  await using test = await follow()
  await test.becomes('live')
  test.cluster.cut(0)
  await test.becomes('store-away')
  for (let second = 0; second < 15; second++) {
    await test.cluster.clock.advance(1000)
    expect(test.follower.connection().kind).toBe('store-away')
  }
  expect(test.follower.data()?.machines.size).toBe(2)
  test.cluster.heal(0)
  await test.becomes('live')
})

it('says why it cannot reconnect', async () => {
  await using test = await follow()
  const kinds = [
    [401, 'refused'],
    [404, 'disconnected'],
    [403, 'refused'],
    [502, 'disconnected'],
  ] as const
  await test.becomes('live')
  test.network.isSilent = true
  for (const [status, kind] of kinds) {
    test.network.reply = replyWith(status)
    await test.becomes(kind)
  }
})
