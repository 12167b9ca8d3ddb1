/** The simulated clients of the v3 API: which calls a run makes, and what must be finished at its end. */
import type { SimulationEnvironment } from '@cluster/testing/internal/sim'
import type { History } from '../history.ts'
import { Administrator } from './administrator.ts'
import type { V3Endpoint } from './endpoint.ts'
import { compact, KvCalls } from './kv-calls.ts'
import { LeaseCalls, listLeases, lock, readTimeToLive, revoke } from './lease-calls.ts'
import { compareHashes, disarm, listAlarms, listMembers, raiseAlarm, saveSnapshot } from './maintenance-calls.ts'
import { WatchClient } from './watch-client.ts'

type V3Machine = { readonly member: { readonly v3: V3Endpoint | undefined } | undefined }

export type V3ClientsOptions = {
  readonly world: SimulationEnvironment
  /** As in `MemberEnvironment`. */
  readonly check: (run: () => void) => void
  /** All machines of the run, also those that are added later. */
  readonly machines: readonly V3Machine[]
  /** While it returns true, nothing is written. */
  readonly isIdle: () => boolean
}

/** The clients that stay with one history. */
type Residents = { readonly watchClients: WatchClient[]; readonly administrator: Administrator | undefined }
type Action = (endpoint: V3Endpoint, residents: Residents) => unknown

const watchClientsMax = 3

const endpointsOf = (machines: readonly V3Machine[]): readonly V3Endpoint[] =>
  machines.flatMap(({ member }) => (member?.v3?.isServing ? [member.v3] : []))

export class V3Clients {
  readonly #options: V3ClientsOptions
  readonly #world: SimulationEnvironment
  readonly #kv: KvCalls
  readonly #leases: LeaseCalls
  readonly #residents = new Map<History, Residents>()
  /** Each action as often as its weight says. */
  readonly #actions: readonly Action[]
  #isStopped = false

  constructor(options: V3ClientsOptions) {
    const { world } = options
    const kv = new KvCalls(world)
    const leases = new LeaseCalls(world, kv, ({ history }) => this.#pick(history))
    this.#options = options
    this.#world = world
    this.#kv = kv
    this.#leases = leases
    const weighted: readonly (readonly [number, Action])[] = [
      [50, (endpoint) => kv.operate(endpoint)],
      [4, compact],
      [14, (_, { watchClients }) => world.pick(watchClients).act()],
      [2, (endpoint, { watchClients }) => world.pick(watchClients).connect(endpoint)],
      [4, (endpoint) => leases.hold(endpoint)],
      [2, (endpoint) => leases.renewRecent(endpoint)],
      [1, revoke],
      [3, readTimeToLive],
      [1, listLeases],
      [3, lock],
      [1, saveSnapshot],
      [1, ({ history }) => compareHashes(this.#servingIn(history))],
      [1, listAlarms],
      [1, listMembers],
      [world.chance(0.15) ? 1 : 0, raiseAlarm],
      [1, disarm],
      [8, (endpoint, { administrator }) => administrator?.callAsGuest(endpoint)],
      [3, (endpoint, { administrator }) => administrator?.addRole(endpoint)],
      [2, (endpoint, { administrator }) => administrator?.listRoles(endpoint)],
    ]
    this.#actions = weighted.flatMap(([weight, action]) => Array<Action>(weight).fill(action))
  }

  /** Sends random requests to a member, also to one that is paused. */
  burst(machine: V3Machine, count: number): void {
    const [endpoint] = endpointsOf([machine])
    const residents = endpoint && this.#residents.get(endpoint.history)
    if (endpoint === undefined || residents === undefined || this.#isIdle) return
    residents.watchClients.find((client) => client.endpoint === undefined)?.connect(endpoint)
    for (let left = count; left > 0; left -= 1) this.#spawn(this.#world.pick(this.#actions)(endpoint, residents))
  }

  onServing(machine: V3Machine): void {
    for (const endpoint of endpointsOf([machine])) {
      const { watchClients } = this.#residents.get(endpoint.history) ?? this.#populate(endpoint.history)
      if (watchClients.length < watchClientsMax) watchClients.push(new WatchClient())
      watchClients.find((client) => client.endpoint === undefined)?.connect(endpoint)
    }
  }

  /** Authentication adds a read index to every write, which could hide a missing one. So most histories have none. */
  #populate(history: History): Residents {
    const world = this.#world
    const administrator = world.chance(0.3) ? new Administrator(world, this.#kv, () => this.#pick(history)) : undefined
    const residents = { watchClients: [], administrator }
    this.#residents.set(history, residents)
    this.#spawn(administrator?.run())
    return residents
  }

  get #isIdle(): boolean {
    return this.#isStopped || this.#options.isIdle()
  }

  #servingIn(history: History): readonly V3Endpoint[] {
    return endpointsOf(this.#options.machines).filter((endpoint) => endpoint.history === history)
  }

  #pick(history: History): V3Endpoint | undefined {
    const serving = this.#servingIn(history)
    return this.#isIdle || serving.length === 0 ? undefined : this.#world.pick(serving)
  }

  /** Reports what an asynchronous client throws. */
  #spawn(running: unknown): void {
    Promise.resolve(running).catch((error: unknown) =>
      this.#options.check(() => {
        throw error
      }),
    )
  }

  /** From now on no call begins, and no lease is renewed. */
  stop(): void {
    this.#isStopped = true
  }

  disarm(members: readonly V3Machine[]): void {
    for (const endpoint of endpointsOf(members)) this.#spawn(disarm(endpoint))
  }

  /** Describes a call that a running member has not answered yet, or an alarm that is still active. */
  findUnfinished(members: readonly V3Machine[]): string | undefined {
    const alarmed = endpointsOf(members).find(({ replica }) => replica.v3.store.alarms.length > 0)
    const unanswered = endpointsOf(this.#options.machines).map((endpoint) => endpoint.findUnanswered())
    return unanswered.find(Boolean) ?? this.#leases.findUnanswered() ?? (alarmed && `${alarmed.name} has an alarm`)
  }

  /** In a healthy cluster every watcher must catch up, and get its progress. Closed streams must leave no watcher. */
  async endWatches(
    members: readonly V3Machine[],
    waitFor: (findProblem: () => string | undefined) => Promise<void>,
  ): Promise<void> {
    const [first] = endpointsOf(members)
    const clients = (first && this.#residents.get(first.history))?.watchClients ?? []
    const findOutstanding = (): string | undefined => {
      const endpoints = endpointsOf(members)
      for (const client of clients)
        if (endpoints.length > 0 && !endpoints.some((one) => one === client.endpoint))
          client.connect(this.#world.pick(endpoints))
      return clients.map((client) => client.findOutstanding()).find(Boolean)
    }
    await waitFor(findOutstanding)
    for (const client of clients) client.requestProgress()
    await waitFor(findOutstanding)
    for (const client of clients) client.disconnect()
    await waitFor(() => {
      const leaking = endpointsOf(members).find(({ replica }) => replica.v3.store.stats.watchers > 0)
      return leaking && `${leaking.name} keeps the watchers of a closed stream`
    })
  }
}
