/** A test cluster whose first machines are members of the store, with helpers for the reboot queue. */
import type { FleetStoreMember } from '@cluster/fleet-api'
import type { Wait } from '@cluster/rollout'
import { type TestClusterOptions, testMachineId } from '@cluster/testing/internal'
import { createApiRequest, readApiResponse, storeMember } from '@cluster/testing/support/api-cluster'
import type { FleetConfig } from '../src/index.ts'
import { createWorld, service, type World } from './rollout-world.ts'

export const db = service('db.service', 'v1', ['Sticky=yes'])
export const logger = service('logger.service', 'v1', ['Global=true'])

type Options = {
  readonly size?: number
  readonly members?: number
  readonly config?: FleetConfig
  /** Further settings of single machines, by index. */
  readonly machines?: Record<number, Exclude<TestClusterOptions['machines'], number | undefined>[number]>
}

/** The machines are `m0`, `m1`, …; `m0` leads at first. */
export async function createRebootWorld({ size = 3, members = size, config, machines = {} }: Options = {}) {
  const unhealthy = new Set<number>()
  const list = async (): Promise<readonly FleetStoreMember[]> =>
    Array.from({ length: members }, (_, at) => {
      const isHealthy = world.machine(at).isRunning() && !unhealthy.has(at)
      return storeMember(`e${at}`, { name: testMachineId(at), behind: isHealthy ? 0 : undefined })
    })
  const world: World = await createWorld({
    config,
    machines: Array.from({ length: size }, (_, at) => ({
      hostName: `m${at}`,
      metadata: { n: `${at}` },
      ...machines[at],
      ports: { store: { list }, ...machines[at]?.ports },
    })),
  })
  const { keys } = world.registry.engine
  const slots = async () => (await keys.rebootSlots().get())?.slots ?? []
  const rebootCounts = () => world.machines.map((machine) => machine.rebootCount())
  return {
    ...world,
    unhealthy,
    slots,
    rebootCounts,
    request: (machines: readonly number[], isForced = false) =>
      world.client.requestReboots({ machineIds: machines.map(testMachineId), isForced }),
    /** The queue as lines: `m1 wanted: slots-taken m0`. */
    queue: async () =>
      (await world.client.listReboots()).map(
        ({ hostName, state, waitsFor }) => `${hostName} ${state}: ${waitsFor && summarize(waitsFor)}`,
      ),
    untilState: (at: number, state: string) =>
      world.until(async () =>
        (await slots()).some((slot) => slot.machine === testMachineId(at) && slot.state === state),
      ),
    /** Waits until the store has no key of a reboot, and returns the machines in the order in which they have rebooted. */
    async untilDone(each?: () => unknown): Promise<readonly number[]> {
      const [before, order] = [rebootCounts(), [] as number[]]
      const isEmpty = async () => (await world.store.range('/_coreos.com/fleet/reboot')).entries.length === 0
      await world.until(isEmpty, async () => {
        for (const [at, count] of rebootCounts().entries()) if (count !== before[at]) order.push(at)
        before.splice(0, size, ...rebootCounts())
        await each?.()
      })
      return order
    },
    async fleetLock(at: number, route: string, more: Partial<ReturnType<typeof createApiRequest>> = {}) {
      const request = createApiRequest('POST', `/v1/${route}`, { client_params: { id: 'hash', group: 'default' } })
      const answer = world
        .machine(at)
        .fleet()
        .fleetLock({ ...request, headers: [['Fleet-Lock-Protocol', 'true']], ...more })
      const { status, text } = await readApiResponse(await world.wait(Promise.resolve(answer)))
      return status === 200 ? status : { status, ...JSON.parse(text) }
    },
  }
}

/** The kind of a wait, and what it is about. */
function summarize(wait: Wait): string {
  const nameOf = (id: string | undefined) => `m${[0, 1, 2, 3, 4].findIndex((at) => testMachineId(at) === id)}`
  if ('blocker' in wait && wait.blocker) return `${wait.kind} ${wait.blocker.unit} ${wait.blocker.state}`
  if ('member' in wait) return `${wait.kind} ${nameOf(wait.machine)}`
  return wait.kind === 'slots-taken' ? `${wait.kind} ${wait.machines.map(nameOf)}` : wait.kind
}
