/** Three store members and an agent with fleetd's default timing, and the faults that `status` has to report. */

import {
  createFleetClient,
  createInProcessTransport,
  type FleetCertificate,
  type FleetStoreConflict,
  type FleetStoreMember,
} from '@cluster/fleet-api'
import { createTestCluster, createTestMachine, type TestMachine, testMachineId } from '@cluster/testing/internal'
import type { FleetctlOptions } from './run-fleetctl.ts'
import { fleetctlIn, worldAround } from './world.ts'

export const registryPrefix = '/_coreos.com/fleet'

/**
 * A store member. It answers while the fleetd of its machine runs and is not cut off, unless it is broken.
 * One with a stall answers, but acknowledges no entries.
 */
export type ModelMember = {
  readonly index: number
  votes: boolean
  isBroken: boolean
  stall?: FleetStoreMember['stall']
  /** What its machine answers while it does not. */
  silence?: FleetStoreMember['silence']
  /** A firewall keeps the agent from it. */
  isBlocked?: boolean
}

export type FaultyCluster = Awaited<ReturnType<typeof openFaultyCluster>>

/** The machines are `m1` to `m4`, with the indexes 0 to 3. The last one is the agent. */
export async function openFaultyCluster() {
  const members: ModelMember[] = [0, 1, 2].map((index) => ({ index, votes: true, isBroken: false }))
  const cutOff = new Set<number>()
  const fullDisks = new Set<number>()
  const ports = {
    certificates: async (): Promise<readonly FleetCertificate[]> => [],
    listOnAgent: async (): Promise<readonly FleetStoreMember[]> =>
      (await list()).map((state, at) => (members[at]?.isBlocked ? { ...state, unreachedPort: 2379 } : state)),
    conflicts: [] as FleetStoreConflict[],
  }
  const peerUrlOf = (index: number): string => `https://10.0.0.${index + 1}:2380`
  const answers = ({ index, isBroken }: ModelMember): boolean =>
    !isBroken && !cutOff.has(index) && cluster.machines[index]?.isRunning() === true
  const acknowledges = (member: ModelMember): boolean => answers(member) && member.stall === undefined
  const list = async (): Promise<readonly FleetStoreMember[]> =>
    members.map((member) => ({
      id: `e${member.index}`,
      name: member.index < cluster.machines.length ? testMachineId(member.index) : '',
      peerUrls: [peerUrlOf(member.index)],
      votes: member.votes,
      leads: member === members.find((one) => one.votes && acknowledges(one)),
      behind: answers(member) ? 0 : undefined,
      stall: answers(member) ? member.stall : undefined,
      silence: answers(member) ? undefined : member.silence,
    }))
  const store = {
    list,
    remove: async (id: string) =>
      void members.splice(
        members.findIndex(({ index }) => `e${index}` === id),
        1,
      ),
  }
  const cluster = await createTestCluster({
    logOf: () => [],
    machines: [0, 1, 2, 3].map((index) => ({
      hostName: `m${index + 1}`,
      config: { isAgent: index === 3 },
      ports: {
        ...(index === 3 ? { store: { list: () => ports.listOnAgent() } } : { store }),
        certificates: () => ports.certificates(),
        checkDisk: async () => (fullDisks.has(index) ? 'the disk is full' : undefined),
        storeConflicts: async () => ports.conflicts,
      },
    })),
  })
  const files = new Map<string, string>()
  const extraMachines: TestMachine[] = []

  /** How many more voters may fail, by Raft's rule; negative without a quorum. */
  const failureTolerance = (): number => {
    const voters = members.filter(({ votes }) => votes)
    return voters.filter(acknowledges).length - (Math.floor(voters.length / 2) + 1)
  }

  /** Runs fleetctl on a laptop, against the fleetd of one machine. */
  const fleetctlOn = (index: number, argv: readonly string[], options?: FleetctlOptions) => {
    const client = createFleetClient(
      'a test',
      createInProcessTransport((request) => cluster.machine(index).fleet().api(request)),
    )
    return fleetctlIn({ ...worldAround(cluster, client), files, machineId: undefined }, argv, {
      startMs: cluster.clock.nowMs(),
      ...options,
    })
  }

  return {
    cluster,
    members,
    cutOff,
    fullDisks,
    files,
    ports,
    failureTolerance,
    fleetctlOn,
    /** Applies `cutOff` and the loss or return of the quorum to the machines' connections. */
    updateConnections(): void {
      for (const index of cluster.machines.keys()) {
        if (cutOff.has(index) || failureTolerance() < 0) cluster.cut(index)
        else cluster.heal(index)
      }
    },
    /** Stores a unit and gives it a target state, without waiting for it. */
    async put(name: string, text: string, targetState: 'inactive' | 'loaded' | 'launched' = 'launched') {
      await cluster.client.putUnitText(name, { text, targetState })
    },
    /** Registers a machine whose agent does nothing. Returns the function that removes its key. */
    async addIdleMachine(id: string, metadata: Readonly<Record<string, string>> = {}) {
      const key = `${registryPrefix}/machines/${id}/object`
      await cluster.store.put(
        key,
        JSON.stringify({ ID: id, PublicIP: '10.0.0.99', HostName: 'idle', Metadata: metadata }),
      )
      return () => cluster.store.delete(key)
    },
    /** Boots a copy of a machine at 10.0.0.99. */
    async startClone(index: number): Promise<TestMachine> {
      const { id } = cluster.machine(index)
      const clone = createTestMachine({ clock: cluster.clock, kv: cluster.store.connect(), index: 98, id })
      extraMachines.push(clone)
      await clone.start()
      return clone
    },
    async [Symbol.asyncDispose]() {
      for (const machine of extraMachines) await machine.kill()
      await cluster[Symbol.asyncDispose]()
    },
  }
}
