/** A cluster with a store that needs its quorum, and its four clients: fleetctl, the raw API, the SDK and the console. */
import { openSession, type QueryOf, type ValueOf, type ViewName } from '@cluster/cluster-view'
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { createTestCluster, testMachineId } from '@cluster/testing/internal'
import { expect, vi } from 'vitest'
import { fleetctlIn, worldAround } from './world.ts'

export type Layout = {
  /** They are `m0`, `m1` and so on. All but the last have `disk=ssd`. */
  readonly machines: number
  /** So many of the first machines keep the store; with 0 it is external. */
  readonly members: number
  readonly hasBrake: boolean
}

export type FourClients = Awaited<ReturnType<typeof openFourClients>>

export async function openFourClients({ machines, members, hasBrake }: Layout) {
  const poweredOff = new Set<number>()
  const voters = Array.from({ length: members }, (_, index) => index)
  const hasQuorum = (): boolean =>
    members === 0 || voters.filter((index) => !poweredOff.has(index)).length > members / 2
  const list = async () =>
    voters.map((index) => ({
      id: `e${index}`,
      name: testMachineId(index),
      peerUrls: [],
      votes: true,
      leads: index === voters.find((each) => !poweredOff.has(each)),
      behind: poweredOff.has(index) ? undefined : 0,
    }))
  const cluster = await createTestCluster({
    config: { agentTtlSeconds: 10, engineIntervalMs: 4000, ...(!hasBrake && { brake: 'off' }) },
    machines: Array.from({ length: machines + 1 }, (_, index) => ({
      hostName: `m${index}`,
      metadata: { zone: index === machines ? 'z1' : `z${index % 2}`, disk: index === machines - 1 ? 'hdd' : 'ssd' },
      capacity: { memory: 16 * 2 ** 30, cpu: 400 },
      ports: members === 0 ? {} : { store: { list } },
    })),
  })
  const { client, clock } = cluster
  const newcomer = cluster.machine(machines)
  await cluster.wait(newcomer.shutDown())
  await clock.advance(2000)
  await client.forgetMachine(newcomer.id)
  const world = worldAround(cluster)
  const crashing = new Set<string>()

  return {
    cluster,
    /** A machine with `disk=ssd` and `zone=z1` that the cluster does not know until it is started. */
    newcomer,
    files: world.files,
    /** These units crash every two seconds, wherever they run. */
    crashing,
    hasQuorum,
    api: client,
    sdk: createFleetOps(client, { clock }),
    async fleetctl(...argv: readonly string[]) {
      const { exit, stdout, stderr } = await fleetctlIn(world, [...argv, '--output=json'])
      expect(stdout, `${argv.join(' ')}: ${stderr}`).not.toBe('')
      return { exit, json: JSON.parse(stdout) }
    },
    /** The first value of a view in a new session. */
    async view<Name extends ViewName>(name: Name, query: QueryOf<Name>): Promise<ValueOf<Name>> {
      const session = openSession({ fleet: client, clock })
      const first = new Promise<ValueOf<Name>>((resolve, reject) =>
        session.subscribe(name, query, (update) =>
          'value' in update ? resolve(update.value) : reject(new Error(update.error.join('\n'))),
        ),
      )
      // Virtual time must not pass while the view's code is loaded.
      await vi.dynamicImportSettled()
      return await cluster.wait(first.finally(() => session[Symbol.asyncDispose]()))
    },
    async pass(seconds: number): Promise<void> {
      for (let passed = 0; passed < seconds; passed += 2) {
        for (const unit of crashing)
          for (const index of cluster.runsOn(unit)) cluster.machine(index).systemd.crash(unit)
        await clock.advance(2000)
      }
    },
    async powerOff(indexes: readonly number[]): Promise<void> {
      for (const index of indexes) {
        poweredOff.add(index)
        await cluster.powerOff(index)
      }
      if (!hasQuorum()) for (const index of cluster.machines.keys()) cluster.cut(index)
    },
    async powerOn(index: number): Promise<void> {
      poweredOff.delete(index)
      await cluster.powerOn(index)
    },
    /** The ID of the machine on which systemd runs each unit. It does not read the registry. */
    running: (): Map<string, string> =>
      new Map(cluster.machines.flatMap(({ id, systemd }) => systemd.upNames().map((unit) => [unit, id] as const))),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
