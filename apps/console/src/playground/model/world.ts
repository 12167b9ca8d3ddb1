/** The machines of a playground, their store, and the clients of its users. */

import type { FleetConfig, FleetOptions, StoreMembers } from '@cluster/fleet'
import {
  createFleetClient,
  createInProcessTransport,
  FleetApiError,
  type FleetClient,
  type FleetTransport,
} from '@cluster/fleet-api'
import { createMessageSocketPair } from '@cluster/http'
import { createHandle, getOrCreate, waitForPendingYields } from '@cluster/prelude'
import { sha256Hex } from '@cluster/rollout'
import {
  advanceUntilSettled,
  createFakeSystemd,
  createManualClock,
  createModelKv,
  createTestMachine,
  runEventLoopTurns,
  type TestMachine,
} from '@cluster/testing/internal'
import { createProcesses, type Processes } from './processes.ts'

export type HostSpec = {
  readonly name: string
  readonly metadata: Readonly<Record<string, string>>
  /** Default: that of a test machine. */
  readonly capacity?: Readonly<Record<string, number>> | undefined
  /** Whether it is a member of the store. Without a majority of the members, the store is away. */
  readonly isMember?: boolean | undefined
}

/** A machine, as the controls see it. */
export type Host = HostSpec & {
  isOff: boolean
  isCut: boolean
  /** Carries out a change of `isOff` or `isCut`. */
  readonly update: () => Promise<void>
  /** The names of the units that run on it. */
  readonly running: () => readonly string[]
  /** Kills a unit's main process, whose last log line is `message`. */
  readonly crash: (unit: string, message: string) => void
}

/** A machine with a real fleetd. */
type Daemon = Host & {
  readonly machine: TestMachine
  readonly processes: Processes
  readonly address: string
  /** Aborts when the machine is powered off or cut off, and so ends the requests that it serves. */
  link: AbortController
}

export type World = ReturnType<typeof createWorld>

/** A machine ID that looks like a real one, and is the same for the same name. */
export const machineIdOf = (name: string): string => sha256Hex(new TextEncoder().encode(name)).slice(0, 32)

/** What a machine with so many GiB and cores offers: a tenth of its memory is reserved, as by default. */
export const capacityOf = (gibibytes: number, cores: number) => ({
  memory: Math.floor(gibibytes * 0.9 * 1024) * 2 ** 20,
  cpu: cores * 100,
})

async function* emptyBody(): AsyncGenerator<Uint8Array> {}

const stepMs = 500
const certificateLifeMs = 21.5 * 86_400_000

/** A store without machines, at the virtual time `startMs`. */
export function createWorld(startMs: number, config: FleetConfig) {
  // A daemon's long computation takes no virtual time. Otherwise its lease would expire during a plan for 10,000 units.
  const clock = createManualClock(startMs, waitForPendingYields)
  const store = createModelKv({ clock, timeoutHint: 'start the store, or bring its members back' })
  const hosts: Host[] = []
  const daemons: Daemon[] = []
  const machineIds = new Map<string, string>()
  const closing = new AbortController()
  let isStoreStopped = false

  const isReachable = ({ machine, isOff, isCut }: Daemon): boolean => machine.isRunning() && !isOff && !isCut
  const members = (): readonly Daemon[] => daemons.filter(({ isMember }) => isMember)
  const isStoreAway = (): boolean =>
    isStoreStopped || (members().length > 0 && members().filter(isReachable).length * 2 <= members().length)
  const refuse = (): Promise<never> => Promise.reject(new Error('the members of the playground’s store are fixed'))
  const membership: StoreMembers = {
    remove: refuse,
    list: async () =>
      members().map((host) => ({
        id: host.machine.id.slice(-16),
        name: host.name,
        peerUrls: [`https://${host.address}:2380`],
        votes: true,
        leads: !isStoreAway() && host === members().find(isReachable),
        ...(isReachable(host) && !isStoreStopped && { behind: 0, ...(isStoreAway() && { stall: 'no-leader' }) }),
      })),
  }
  const certificates = async () =>
    hosts.map(({ name }) => ({
      machineId: getOrCreate(machineIds, name, () => machineIdOf(name)),
      hostName: name,
      notAfter: new Date(clock.nowMs() - (clock.nowMs() % 3_600_000) + certificateLifeMs).toISOString(),
      isOverdue: false,
    }))

  /** Makes the faults of the store and of each connection follow from the state of the hosts. */
  function rewire(): void {
    if (isStoreAway()) store.freeze()
    else store.thaw()
    for (const host of daemons) {
      host.machine.kv.setUnavailable(host.isCut || host.isOff)
      if (!isReachable(host)) host.link.abort()
      else if (host.link.signal.aborted) host.link = new AbortController()
    }
  }

  /** Requests of a user with a client certificate. They go to the first machine that can be reached. */
  const transportOf = (user: string): FleetTransport =>
    createInProcessTransport((request) => {
      const host = daemons.find(isReachable)
      if (host === undefined) {
        const hint = 'power a machine on, or heal its network'
        throw new FleetApiError('fleet-api/unreachable', 'no fleetd can be reached', { hint })
      }
      const certificate = { commonName: user, fingerprint256: '' }
      const peer = { kind: 'tcp', address: '192.0.2.1', port: 50_000, isSecure: true, certificate } as const
      return host.machine.fleet().api({ ...request, peer, signal: AbortSignal.any([request.signal, host.link.signal]) })
    })

  /** Connects a machine to the one that serves the users. A fault of either ends the connection. */
  const dialerOf = (index: number): NonNullable<FleetOptions['memberDialer']> => ({
    listMembers: async () => [daemons.findIndex(isReachable)].filter((at) => at >= 0 && at !== index).map(String),
    async connect(url) {
      const [from, to] = [daemons[index], daemons[Number.parseInt(url, 10)]]
      if (!from || !to || !isReachable(from) || !isReachable(to)) throw new Error('no route to the member')
      const path = url.slice(url.indexOf('/'))
      const certificate = {
        commonName: '',
        fingerprint256: '',
        role: { role: 'agent', holder: from.machine.id },
      } as const
      const { status, onWebSocket } = await to.machine.fleet().streams({
        ...{ method: 'GET', target: path, path, query: new URLSearchParams(), headers: [], body: emptyBody() },
        peer: { kind: 'tcp', address: from.address, port: 50_000, certificate },
        signal: from.link.signal,
      })
      if (onWebSocket === undefined) throw new Error(`HTTP ${status}`)
      const [near, far] = createMessageSocketPair()
      for (const { link } of [from, to]) link.signal.addEventListener('abort', near.close, { signal: near.closed })
      onWebSocket(far)
      return near
    },
  })

  async function runProcesses(): Promise<void> {
    while (!closing.signal.aborted) {
      // A reboot stops and starts a machine without a control.
      if (daemons.some((host) => isReachable(host) === host.link.signal.aborted)) rewire()
      for (const { processes, machine } of daemons) {
        processes.tick()
        // The playground does not show fleetd's log, and may run for days.
        machine.log.length = 0
      }
      await clock.sleep(1000, closing.signal)
    }
  }
  void runProcesses()

  return {
    clock,
    store,
    /** A scene may add machines without a fleetd to this list. */
    hosts,
    // The declaration file cannot name the inferred type.
    signal: closing.signal as AbortSignal,
    isStoreStopped: (): boolean => isStoreStopped,
    transportOf,
    clientOf: (user: string): FleetClient => createFleetClient('the playground', transportOf(user)),
    wait: <T>(work: Promise<T>): Promise<T> => advanceUntilSettled(clock, work),
    /** Advances time, and lets the daemons finish the work for which they yield to the event loop. */
    async pass(ms: number): Promise<void> {
      for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
        await clock.advance(Math.min(leftMs, stepMs))
        await runEventLoopTurns(2)
      }
    },
    async add(spec: HostSpec): Promise<void> {
      const [index, systemd] = [daemons.length, createFakeSystemd({ clock })]
      const [processes, address] = [createProcesses(systemd, clock), `10.0.0.${index + 11}`]
      const machine = createTestMachine({
        ...{ clock, index, systemd, config, kv: store.connect(), health: processes.health },
        ...{ id: machineIdOf(spec.name), hostName: spec.name, publicIp: address, metadata: spec.metadata },
        capacity: spec.capacity,
        ports: {
          ...{ streamPorts: processes.streamPorts, memberDialer: dialerOf(index) },
          ...{ store: membership, certificates },
        },
      })
      let wasOff = false
      const daemon: Daemon = {
        ...{ ...spec, machine, processes, address, isOff: false, isCut: false, link: new AbortController() },
        running: systemd.upNames,
        crash: processes.crash,
        async update() {
          if (daemon.isOff === wasOff) return
          wasOff = daemon.isOff
          await (daemon.isOff ? machine.powerOff() : machine.start())
        },
      }
      hosts.push(daemon)
      daemons.push(daemon)
      await machine.start()
      rewire()
    },
    /** Changes the power or the network of some machines. The store sees all of them go in the same instant. */
    async change(chosen: readonly Host[], change: Partial<Pick<Host, 'isOff' | 'isCut'>>): Promise<void> {
      for (const host of chosen) Object.assign(host, change)
      rewire()
      for (const host of chosen) await host.update()
      rewire()
    },
    setStoreStopped(isStopped: boolean): void {
      isStoreStopped = isStopped
      rewire()
    },
    ...createHandle(async () => {
      closing.abort()
      for (const { machine, link } of daemons) {
        link.abort()
        await machine.kill()
      }
      await store.close()
    }),
  }
}
