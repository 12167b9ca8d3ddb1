/** The watch with details from end to end: what fleetd sends, and what a replica makes of it. */

import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import { readClusterFacts } from '@cluster/fleet-ops/internal'
import { createTestCluster, type TestCluster } from '@cluster/testing/internal'
import { assert, expect, it } from 'vitest'
import { createFollower } from '../src/follow.ts'

const textOf = (version: number, fleet = ''): string =>
  `[Service]\nExecStart=/bin/sleep ${version}\n\n[X-Fleet]\nMaxUnavailable=1\nMinReadySec=1\n${fleet}\n`

/** Follows the first machine, and records the kinds of the events on the wire. */
async function follow(cluster: TestCluster) {
  const { clock } = cluster
  const kinds: string[] = []
  const transport = createInProcessTransport(async (request) => {
    const { body, ...head } = await cluster.machine(0).fleet().api(request)
    assert(typeof body === 'object' && Symbol.asyncIterator in body)
    async function* tapped(chunks: AsyncIterable<string | Uint8Array>) {
      for await (const chunk of chunks) {
        kinds.push(...(String(chunk).match(/(?<=^event: ).*/gm) ?? []))
        yield chunk
      }
    }
    return { ...head, body: tapped(body) }
  })
  const fleet = createFleetClient('fleetd', transport, { clock })
  let onChange = (): void => undefined
  const follower = createFollower({ fleet, clock, onChange: () => onChange() })
  const stop = new AbortController()
  const running = follower.run(stop.signal)
  await cluster.wait(
    new Promise<void>((resolve) => {
      onChange = resolve
    }),
  )
  return {
    kinds,
    setPaused: follower.setPaused,
    data() {
      const data = follower.data()
      assert(data !== undefined)
      return data
    },
    async [Symbol.asyncDispose]() {
      stop.abort()
      await running
    },
  }
}

type Watch = Awaited<ReturnType<typeof follow>>

const start = ({ client, wait }: TestCluster, name: string, text = textOf(1)) =>
  wait(client.putUnit(name, { text, targetState: 'launched' }))

async function apply({ client, wait }: TestCluster, version: number, replicas: number): Promise<void> {
  const group = {
    name: 'web@.service',
    text: textOf(version),
    targetState: 'launched',
    source: 'web',
    replicas,
  } as const
  const revision = { groups: [group], sources: [] }
  const { basedOn } = await wait(client.planApplication('shop', { revision }))
  await wait(client.commitApplication('shop', { revision, basedOn, mayPrune: true }))
}

async function expectSameAsLists({ client, clock, wait }: TestCluster, watch: Watch): Promise<void> {
  const facts = await wait(readClusterFacts({ fleet: client, clock }))
  assert('units' in facts)
  const applications = await wait(Promise.all(facts.applications.map(({ name }) => client.getApplication(name))))
  const { units, states, machines, details } = watch.data()
  const sorted = (items: readonly object[]) => items.map((item) => JSON.stringify(item, withoutTimes)).sort()
  expect(sorted([...units.values()])).toEqual(sorted(facts.units))
  expect(sorted([...states.values()].flat())).toEqual(sorted(facts.states))
  expect(sorted([...machines.values()])).toEqual(sorted(facts.knownMachines))
  expect(details.applications).toEqual(applications)
  for (const part of ['engine', 'brake', 'anomalies', 'homes', 'steps', 'certificates', 'store', 'unanswered'] as const)
    expect(sorted([[details[part]]]), part).toEqual(sorted([[facts[part]]]))
}

const withoutTimes = (key: string, value: unknown): unknown =>
  ['sinceMs', 'waitingSinceMs', 'ageMs'].includes(key) ? undefined : value

it('a replica equals the lists through updates, losses and removals, also one that was paused meanwhile', async () => {
  await using cluster = await createTestCluster({ machines: 3 })
  await using steady = await follow(cluster)
  await using paused = await follow(cluster)
  const { client, wait } = cluster
  const { id } = cluster.machine(2)
  const changes = [
    () =>
      Promise.all([
        apply(cluster, 1, 3),
        start(cluster, 'all.service', '[Service]\nExecStart=/a\n[X-Fleet]\nGlobal=true'),
      ]),
    () => start(cluster, 'db.service', `[Service]\nExecStart=/db\n[X-Fleet]\nSticky=yes\nMachineID=${id}`),
    () => apply(cluster, 2, 2),
    () => Promise.all([wait(client.cordon({ machineId: id, drain: false })), cluster.powerOff(2)]),
    () => wait(Promise.all([client.destroyApplication('shop'), client.deleteUnit('db.service')])),
    () => wait(client.forgetMachine(id)),
  ]
  for (const change of changes) {
    paused.setPaused(true)
    await change()
    await cluster.settle(8000)
    paused.setPaused(false)
    await cluster.settle(1000)
    for (const watch of [steady, paused]) await expectSameAsLists(cluster, watch)
  }
  expect(paused.kinds.filter((kind) => kind === 'reset')).toHaveLength(1)
  expect(steady.kinds).toEqual(
    expect.arrayContaining(['instance-gone', 'application-gone', 'text-gone', 'machine-gone']),
  )
})

it('sends a text once for all its units, and nothing but the time while nothing changes', async () => {
  await using cluster = await createTestCluster({ machines: 2 })
  await using watch = await follow(cluster)
  for (const name of ['a.service', 'b.service', 'c.service']) await start(cluster, name)
  await cluster.settle(5000)
  expect(watch.kinds.filter((kind) => kind === 'text')).toHaveLength(1)
  expect(new Set(Array.from(watch.data().units.values(), ({ options }) => options)).size).toBe(1)

  const [before, count] = [watch.data(), watch.kinds.length]
  await cluster.clock.advance(30_000)
  expect(watch.kinds.slice(count)).toEqual(Array(6).fill('synced'))
  expect(watch.data()).toBe(before)
})

it('knows since when a unit runs and waits, and who cordoned a machine, also in a watch that begins later', async () => {
  await using cluster = await createTestCluster({ machines: 2 })
  const { clock, client } = cluster
  const { id } = cluster.machine(1)
  const timesIn = ({ data }: Watch) => [
    data().states.get('a.service')?.[0]?.sinceMs,
    data().units.get('waits.service')?.waitingSinceMs,
    data().machines.get(id)?.cordonedAtMs,
  ]
  await cluster.settle(3000)
  // The tolerance is two seconds: the precision of `closeTo` is a negative power of ten, and it halves the difference.
  const startedAt = Array(3).fill(expect.closeTo(clock.nowMs() + 1000, -Math.log10(4000)))
  {
    await using watch = await follow(cluster)
    await cluster.wait(client.cordon({ machineId: id, drain: false }))
    await start(cluster, 'a.service')
    await start(cluster, 'waits.service', textOf(1, 'MachineMetadata=disk=ssd'))
    await cluster.settle(20_000)
    expect(timesIn(watch)).toEqual(startedAt)
    expect(watch.data().units.get('a.service')?.waitingSinceMs).toBeUndefined()
    expect(watch.data().machines.get(id)?.cordonedBy).toBe((await cluster.wait(client.whoami())).name)
  }
  await cluster.machine(0).kill()
  await cluster.machine(0).start()
  await cluster.settle(3000)
  await using later = await follow(cluster)
  await cluster.settle(2000)
  expect(timesIn(later)).toEqual(startedAt)
})
