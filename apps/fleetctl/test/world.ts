/** fleetctl's computer and a test cluster of three machines: the real engine, agents and API, in virtual time. */

import { type FleetLogLine, parseEndpoint } from '@cluster/fleet-api'
import { createSerialQueue } from '@cluster/prelude'
import { createTestCluster, type TestCluster } from '@cluster/testing/internal'
import { expect, onTestFinished } from 'vitest'
import { type AnyWorld, createComputer, type FleetctlOptions, fleetctlWith, type Outcome } from './run-fleetctl.ts'
import { type ClientSpy, spyOnClient } from './spy-client.ts'

/** The IDs of the machines. fleetctl runs on the first. */
export const [first, second, third] = [
  '1a000000000000000000000000000001',
  '2b000000000000000000000000000002',
  '3c000000000000000000000000000003',
]

export const machines = [
  { id: first, publicIp: '10.77.0.11', hostName: 'm1.example.org', metadata: { az: 'us-west-1a', disk: 'ssd' } },
  { id: second, publicIp: '10.77.0.12', hostName: 'm2.example.org', metadata: { az: 'us-west-1b', disk: 'ssd' } },
  { id: third, publicIp: '10.77.0.13', hostName: 'm3.example.org', metadata: { az: 'us-west-1b' } },
]

/** Within this time, the registration of a lost machine has expired, and the engine has a new leader. */
export const failoverMs = 45_000

export type World = AnyWorld & {
  readonly cluster: TestCluster
  /** fleetctl's client. Requests through `cluster.client` are not recorded. */
  readonly api: ClientSpy
  /** Called each time before virtual time passes: the place for what happens while a command waits. */
  meanwhile: (() => unknown) | undefined
}

/**
 * Starts a cluster that ends with the current test.
 *
 * @param log the log of every unit; without it, the daemons serve no logs
 */
export async function createWorld(log?: readonly FleetLogLine[]): Promise<World> {
  const cluster = await createTestCluster({
    // Frequent heartbeats would take most of the processor time of a test that waits.
    config: { agentTtlSeconds: 30, engineIntervalMs: 6000 },
    machines,
    logOf: log && (() => log),
  })
  onTestFinished(async () => {
    if (!sharedClusters.has(cluster)) await cluster[Symbol.asyncDispose]()
  })
  return worldAround(cluster)
}

/** These clusters outlive a test. They hold no timer or socket, and do nothing while their clock stands still. */
const sharedClusters = new WeakSet<TestCluster>()

/**
 * Builds a world once, for all tests that only read its cluster: starting one costs more than most tests do. Each test
 * gets its own computer, files and client spy, and fails if it changes a unit or a machine.
 */
export function readOnlyWorld(build: () => Promise<World>): () => Promise<World> {
  let built: World | undefined
  return async () => {
    built ??= await build()
    const { cluster, files } = built
    sharedClusters.add(cluster)
    const read = () => Promise.all([cluster.client.listUnits(), cluster.client.listMachines()])
    const before = await read()
    onTestFinished(async () => expect(await read(), 'the shared cluster').toEqual(before))
    return { ...worldAround(cluster), files: new Map(files) }
  }
}

/** Three machines without units. */
export const readOnlyEmptyWorld = readOnlyWorld(createWorld)

/** A computer whose fleetctl uses `client`: by default, that of the first machine that runs. */
export function worldAround(cluster: TestCluster, client = cluster.client): World {
  // fleetd sleeps while it waits for the log of another machine.
  const api = spyOnClient({
    ...client,
    readLog: (...args) => cluster.wait(client.readLog(...args)),
    // It also waits for the machine that tries a new restic.env.
    setSecrets(...args) {
      const reply = client.setSecrets(...args)
      return args[1].secrets.some(({ name }) => name === 'restic.env') ? cluster.wait(reply) : reply
    },
    streamLogs(...args) {
      const events = client.streamLogs(...args)[Symbol.asyncIterator]()
      return { [Symbol.asyncIterator]: () => ({ next: () => cluster.wait(events.next()) }) }
    },
  })
  const openFleet: World['openFleet'] = async ({ settings }) => {
    parseEndpoint(settings.endpoint)
    return api.client
  }
  return { ...createComputer(), cluster, api, openFleet, meanwhile: undefined }
}

/** A world whose computer has these files, by path. */
export async function worldWith(files: Readonly<Record<string, string>>): Promise<World> {
  const world = await createWorld()
  for (const [path, text] of Object.entries(files)) world.files.set(path, text)
  return world
}

export function fleetctlIn(world: World, argv: readonly string[], options: FleetctlOptions = {}): Promise<Outcome> {
  // A command may sleep in several places at once, but calls of the clock's `advance` must not overlap.
  const enqueue = createSerialQueue()
  const passTime = (ms: number): Promise<void> => enqueue(() => advance(world, ms))
  return fleetctlWith(world, argv, { passTime, ...options })
}

/** Lets virtual time pass. The default outlasts the second for which an agent holds back its verdict on a start. */
export async function advance(world: World, ms = 1100): Promise<void> {
  // Work that takes no time finishes before time passes, however many promises it awaits.
  await new Promise(setImmediate)
  await world.meanwhile?.()
  crashDyingUnits(world.cluster)
  await world.cluster.clock.advance(ms)
}

/** The fake systemd runs no programs. In these tests, `/bin/dies` logs a line and exits with 7 right after its start. */
function crashDyingUnits(cluster: TestCluster): void {
  for (const { systemd } of cluster.machines) {
    for (const unit of systemd.upNames()) {
      if (!systemd.textOf(unit)?.includes('ExecStart=/bin/dies')) continue
      systemd.say(unit, 'no configuration')
      systemd.crash(unit, { kind: 'exited', status: 7 })
    }
  }
}

/** The names of the units in the registry, sorted. */
export const unitsIn = async ({ cluster }: World): Promise<readonly string[]> =>
  (await cluster.client.listUnits()).map(({ name }) => name)

/** Powers a machine off, and waits until its registration has expired. */
export async function loseMachine(world: World, machineId: string): Promise<void> {
  await world.cluster.powerOff(machineId)
  await world.cluster.clock.advance(failoverMs)
}
