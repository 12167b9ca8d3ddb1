/** The simulated machines with their real fleetd, the store's quorum, and the faults of both. */

import type { LargeFileOptions } from '@cluster/fleet'
import { createFleetClient, createInProcessTransport, type FleetStoreMember } from '@cluster/fleet-api'
import { assert, createHandle, waitForPendingYields } from '@cluster/prelude'
import { createManualClock, createModelKv, type ModelKv } from '@cluster/testing'
import {
  connectToMembers,
  createFakeSystemd,
  createLogNetwork,
  createTestMachine,
  type FakeSnapshot,
  type FakeSystemd,
  type TestMachine,
  testMachineId,
} from '@cluster/testing/internal'
import {
  type DataDirectory,
  isHanging,
  isListening,
  type ObservedMachine,
  type Process,
} from '../oracle/observation.ts'
import { type BackupHost, spawnBackup } from './backup-program.ts'
import { interceptWrite } from './intercept-write.ts'
import { backupPassword, type MachineFault, type Settings, type Step } from './script.ts'
import { createStarvation, delayRequests, type Starvation } from './starvation.ts'
import { programPath } from './unit-files.ts'
import { spawnWorkload, type WorkloadHost } from './workload.ts'

export type Cluster = ReturnType<typeof createCluster>

type Machine = ObservedMachine & {
  readonly daemon: TestMachine
  readonly directories: ReadonlyMap<string, DataDirectory>
  readonly starvation: Starvation
  isCut: boolean
  hang: ObservedMachine['hang']
  readonly systemd: FakeSystemd
  /** The fault that has ended its fleetd. */
  outage: ObservedMachine['outage']
  disconnectedMs: number
  connectedMs: number
  unreachableMs: number
  offlineMs: number
  /** Set after a crash of its fleetd: when systemd starts it again. */
  restartAtMs?: number | undefined
}

/** Every machine has the workload's image, which is in no registry. */
const resolveTag = async () => ({ kind: 'failed', text: 'no registry', isPresent: true, isDenied: false }) as const

const daemonReloadMs = 500
const watchBatchMs = 50
const requestMs = 10
const writesAtOnceMax = 1000

/**
 * Machines `m1`, `m2`, … that are not started yet. All have the metadata `pool=a`, and every other one has the file
 * `/etc/odd`. The first `members` of them keep the store; with 0 it is external.
 */
export function createCluster(
  settings: Settings,
  onEvent: WorkloadHost['onEvent'],
  onSaved: (machine: string, units: readonly string[]) => void,
  onRemoved: (machine: string, directory: DataDirectory) => void,
) {
  const { machines: count = 3, members: memberCount = 3, ttl = 5, view } = settings
  const clock = createManualClock(undefined, waitForPendingYields)
  let spoiled: { readonly name: string | undefined; readonly defect: string } | undefined
  const store = createModelKv({ clock })
  const processes: Process[] = []
  const repository: FakeSnapshot[] = []
  const cancelCrashes: (() => void)[] = []
  let isStoreStopped = false

  const network = { members: new Set(Array.from({ length: Number(memberCount) }, (_, index) => testMachineId(index))) }
  const links = createLogNetwork(Number(count), (index) => machineAt(index))
  function machineAt(index: number): TestMachine {
    const found = machines[index]
    assert(found !== undefined, 'links connect only the machines of the cluster')
    return found.daemon
  }
  const machines: readonly Machine[] = Array.from({ length: Number(count) }, (_, index) => createMachine(index))
  const members = machines.slice(0, Number(memberCount))
  const isReachable = ({ daemon, isCut, outage }: Machine): boolean =>
    daemon.isRunning() && !isCut && outage === undefined
  /** All requests to the store wait for this machine. */
  const soleMember = (): Machine | undefined => (members.length === 1 ? members[0] : undefined)
  const hasQuorum = (): boolean =>
    !isStoreStopped && (members.length === 0 || members.filter(isReachable).length > members.length / 2)

  function createMachine(index: number): Machine {
    const name = `m${index + 1}`
    const hasPath = (path: string): boolean => (path === '/etc/odd' ? index % 2 === 0 : path !== '/etc/missing')
    const systemd: FakeSystemd = createFakeSystemd({
      clock,
      host: { spawn: (request) => spawnWorkload(host, request) ?? spawnBackup(host, request), hasPath },
    })
    const isWorker = index >= (Number(memberCount) || 3)
    // As in fleetd, only a cluster with members has agents. In a classic cluster, workers have `disable_engine`.
    const isAgent = isWorker && Number(memberCount) > 0
    const agentView = isWorker && view === 'slice' ? 'slice' : 'auto'
    const refuse = () => Promise.reject(new Error('the membership of the simulated store is fixed'))
    const membership = { list: listMembers, remove: refuse }
    const linkPorts = links.portsOf(index)
    const streamPorts = linkPorts?.streamPorts && { ...linkPorts.streamPorts, resolveTag }
    const starvation = createStarvation(clock)
    const daemon: TestMachine = createTestMachine({
      clock: starvation.clock,
      kv: connect(() => Math.max(starvation.delayMs(), soleMember()?.starvation.delayMs() ?? 0)),
      index,
      systemd: { ...systemd, open: () => withSlowReload(systemd.open()) },
      repository,
      hostName: name,
      metadata: { pool: 'a' },
      config: { isAgent, engineDisabled: isWorker, agentView, agentTtlSeconds: Number(ttl) },
      health: ({ unit }) =>
        processes.findLast((each) => each.unit === unit && each.machine === name && isListening(each))
          ? undefined
          : 'connection refused',
      largeFiles: network.members.size === 0 ? undefined : largeFilesOf,
      ports: {
        ...(Number(memberCount) > 0 && { store: isAgent ? { ...membership, remove: undefined } : membership }),
        // In a classic cluster there are no links, so a fleetd has streams only to its own machine.
        ...(Number(memberCount) > 0 && linkPorts),
        streamPorts,
        probePort,
      },
    })
    const host: WorkloadHost & BackupHost = {
      clock,
      machine: name,
      systemd,
      backups: daemon.backups,
      directories: new Map(),
      disk: daemon.backups.disk,
      modifiedAtMs: daemon.backups.modifiedAtMs,
      paused: new Set(),
      defect: () => (spoiled?.name === name ? spoiled.defect : undefined),
      onSaved: (units) => onSaved(name, units),
      secretsOf: (text) =>
        [...daemon.secrets.sets].flatMap(([id, files]) =>
          text.includes(id) ? Array.from(files.values(), (value) => Buffer.from(value).toString()) : [],
        ),
      onEvent(event, process) {
        if (event === 'start') processes.push(process)
        onEvent(event, process)
      },
    }
    const { jobs, disk } = daemon.backups
    const { runCopyTask } = jobs
    Object.assign(jobs, {
      async runCopyTask(...args: Parameters<typeof runCopyTask>) {
        const before = [...host.directories.values()].filter(({ place }) => disk.has(place))
        const result = await runCopyTask(...args)
        for (const directory of before) if (!disk.has(directory.place)) onRemoved(name, directory)
        return result
      },
    })
    const { id, zoneText } = daemon
    return {
      name,
      directories: host.directories,
      id,
      address: `10.0.0.${index + 1}`,
      systemd,
      zoneText,
      files: daemon.files,
      verified: daemon.backups.verified,
      daemon,
      starvation,
      isCut: false,
      hang: undefined,
      outage: undefined,
      disconnectedMs: 0,
      connectedMs: 0,
      unreachableMs: 0,
      offlineMs: 0,
    }
  }

  /** A machine without fleetd is still on the network. One that fleetd reboots has no outage, and is not. */
  function isOnline({ daemon, isCut, outage }: Machine): boolean {
    return !isCut && (outage === undefined ? daemon.isRunning() : outage === 'kill-fleetd' || outage === 'stop-fleetd')
  }

  async function probePort({ address, port }: { readonly address: string; readonly port: number }) {
    const machine = machines.find((each) => each.address === address && isOnline(each))
    if (machine === undefined) return 'none'
    const hasPort = (each: Process): boolean =>
      each.machine === machine.name && Object.values(machine.systemd.runtimeOf(each.unit)?.ports ?? {}).includes(port)
    return processes.some((each) => isListening(each) && hasPort(each)) ? 'accepted' : 'reset'
  }

  function largeFilesOf(id: string): Omit<LargeFileOptions, 'storage'> {
    const reach = (wanted: string) => machines.find((each) => each.id === wanted && isReachable(each))?.daemon
    const member = { listMembers: async () => [...network.members], quotaBytes: 2 ** 30 }
    return {
      peers: connectToMembers(network, id, (other) => reach(id) && reach(other)),
      member: network.members.has(id) ? member : undefined,
    }
  }

  /** A connection whose watches deliver in batches, so that a daemon may act on a view that is a moment old. */
  function connect(delayMs: () => number): ModelKv {
    const connection = store.connect()
    delayRequests(connection, clock, delayMs)
    const watch = connection.watch.bind(connection)
    async function* watchInBatches(...args: Parameters<typeof watch>) {
      for await (const events of watch(...args)) {
        if (delayMs() > 0) await clock.sleep(delayMs())
        yield events
        await clock.sleep(watchBatchMs)
      }
    }
    return Object.assign(connection, { watch: watchInBatches })
  }

  /** Without this delay, a loop between the leader and an agent would keep virtual time from passing. */
  function withSlowReload(units: ReturnType<FakeSystemd['open']>): typeof units {
    return { ...units, reload: () => clock.sleep(daemonReloadMs).then(units.reload) }
  }

  async function listMembers(): Promise<readonly FleetStoreMember[]> {
    return members.map((member, index) => ({
      id: `e${index}`,
      name: member.id,
      peerUrls: [`https://${member.address}:2380`],
      votes: true,
      leads: hasQuorum() && member === members.find(isReachable),
      behind: isReachable(member) && !isStoreStopped ? 0 : undefined,
    }))
  }

  const unavailable = new Map<Machine, boolean>()
  function updateConnections(): void {
    for (const [index, machine] of machines.entries()) {
      if (machine.isCut) links.cut(index)
      else links.heal(index)
      const isUnavailable = !hasQuorum() || !isReachable(machine)
      const isImpaired = isHanging(machine) || machine.starvation.isActive()
      if (isUnavailable || isImpaired || soleMember()?.starvation.isActive()) machine.disconnectedMs = clock.nowMs()
      else machine.connectedMs = clock.nowMs()
      if (!isReachable(machine) || isImpaired) machine.unreachableMs = clock.nowMs()
      if (!isOnline(machine)) machine.offlineMs = clock.nowMs()
      // Each call wakes all watchers.
      if (unavailable.get(machine) !== isUnavailable) machine.daemon.kv.setUnavailable(isUnavailable)
      unavailable.set(machine, isUnavailable)
    }
  }

  async function startFleetd(machine: Machine): Promise<void> {
    const wasEnded = machine.outage !== undefined
    Object.assign(machine, { outage: undefined, restartAtMs: undefined })
    machine.daemon.kv.setUnavailable(true)
    unavailable.delete(machine)
    if (!wasEnded) return
    await machine.daemon.kill()
    machine.daemon.kv.setUnavailable(true)
    await machine.daemon.start()
  }

  function beginHang(machine: Machine): void {
    if (!isHanging(machine)) machine.hang = { fromMs: clock.nowMs(), toMs: Infinity }
    machine.systemd.hang()
  }

  function endHang(machine: Machine): void {
    if (machine.hang === undefined || !isHanging(machine)) return
    machine.hang = { ...machine.hang, toMs: clock.nowMs() }
    machine.systemd.reconnect()
  }

  /** All the machines get the fault at the same moment. */
  async function inject(fault: MachineFault, targets: readonly Machine[]): Promise<void> {
    const isGraceful = fault === 'shut-down' || fault === 'stop-fleetd'
    const needsFleetd = isGraceful || fault === 'kill-fleetd' || fault === 'hang-systemd'
    const hit = targets
      .filter(({ outage }) => outage === undefined || !(needsFleetd || outage === 'lose-disk'))
      .filter((machine) => !(isHanging(machine) && isGraceful))
    for (const machine of hit) {
      if (fault === 'repair') endHang(machine)
      if (fault === 'hang-systemd') beginHang(machine)
      else if (fault === 'cut' || fault === 'repair') machine.isCut = fault === 'cut'
      else
        Object.assign(machine, {
          outage: fault,
          restartAtMs: undefined,
          disconnectedMs: clock.nowMs(),
          unreachableMs: clock.nowMs(),
        })
    }
    if (!isGraceful) updateConnections()
    for (const machine of hit) {
      const { daemon } = machine
      if (fault === 'repair') await startFleetd(machine)
      else if (fault === 'stop-fleetd') await daemon.stop()
      else if (fault === 'kill-fleetd') await daemon.kill()
      else if (fault === 'power-off' || fault === 'lose-disk') await daemon.powerOff().then(() => endHang(machine))
      else if (fault === 'shut-down') await Promise.all([daemon.shutDown(), daemon.stop()])
    }
    updateConnections()
  }

  /** Kills the fleetd of this machine at one of its next writes. */
  function crashAtWrite(machine: Machine, step: Extract<Step, { kind: 'crash-leader' }>, onCrash: () => void): void {
    for (const cancel of cancelCrashes.splice(0)) cancel()
    const crash = (): void => {
      onCrash()
      if (machine.outage === undefined)
        Object.assign(machine, { outage: 'kill-fleetd', restartAtMs: clock.nowMs() + step.downSeconds * 1000 })
      updateConnections()
    }
    cancelCrashes.push(interceptWrite({ connection: machine.daemon.kv, store, clock, ...step, crash }))
  }

  function repairRestic(): void {
    for (const { daemon } of machines) daemon.backups.faults.clear()
  }

  /** Gives one machine a defect, and ends those of the others. */
  function spoil(name: string | undefined, defect: string): void {
    spoiled = defect === 'none' ? undefined : { name, defect }
    for (const machine of machines) {
      const { lacking } = machine.daemon.backups
      if (machine.name === name && defect === 'lacks') lacking.add(programPath)
      else lacking.clear()
    }
  }

  /** Like a login with all members, it uses the first one that works. */
  const transport = createInProcessTransport(async (request) => {
    const reachable = (members.length > 0 ? members : machines.slice(0, 3)).filter(isReachable)
    const serving = reachable.find(({ daemon }) => daemon.fleet().isServing()) ?? reachable[0]
    return (await serving?.daemon.fleet().api(request)) ?? { status: 503 }
  })
  const clientOf = (send: typeof transport) => ({
    ...createFleetClient('the simulated cluster', send, { clock }),
    ...createHandle(() => undefined),
  })

  return {
    clock,
    machines,
    processes,
    repository,
    ttlMs: Number(ttl) * 1000,
    hasQuorum,
    inject,
    crashAtWrite,
    repairRestic,
    spoil,
    breakRestic({ action, fault }: Extract<Step, { kind: 'break-restic' }>): void {
      const failure = {
        kind: 'unreachable',
        text: `no answer from rest:https://shop:${backupPassword}@backups`,
      } as const
      for (const { daemon } of machines) daemon.backups.faults.set(action, fault === 'hang' ? fault : failure)
    },
    /** Answers in no time, so that the oracle sees one moment. */
    client: clientOf(transport),
    /** Its requests take time, so that commands interleave, and Ctrl-C can come between two requests. */
    operatorClient: clientOf(async (request) => {
      await clock.sleep(requestMs)
      request.signal?.throwIfAborted()
      return await transport(request)
    }),
    /**
     * Resolves to the keys of a loop of writes during which no virtual time passes. Such a loop would hang the
     * simulation, so the store is frozen for the rest of the run.
     */
    async findLivelock(): Promise<readonly string[]> {
      let [atMs, keys]: [number, string[]] = [0, []]
      for await (const events of store.watch('/_coreos.com', store.revision(), new AbortController().signal)) {
        if (atMs !== clock.nowMs()) [atMs, keys] = [clock.nowMs(), []]
        if (keys.push(...events.map(({ key }) => key)) > writesAtOnceMax) break
      }
      store.freeze()
      return [...new Set(keys.slice(-20))]
    },
    async start(): Promise<void> {
      for (const { daemon } of machines) await daemon.start()
      await clock.advance(100)
    },
    setStoreStopped(isStopped: boolean): void {
      isStoreStopped = isStopped
      updateConnections()
    },
    async endFaults(): Promise<void> {
      for (const cancel of cancelCrashes.splice(0)) cancel()
      isStoreStopped = false
      for (const { starvation } of machines) starvation.begin(0, 0)
      repairRestic()
      spoil(undefined, 'none')
      await inject('repair', machines)
    },
    async advance(ms: number): Promise<void> {
      await clock.advance(ms)
      for (const machine of machines) {
        if (machine.restartAtMs === undefined) continue
        if (machine.restartAtMs <= clock.nowMs()) await startFleetd(machine)
        else if (machine.daemon.isRunning()) await machine.daemon.kill()
      }
      updateConnections()
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const { daemon } of machines) daemon.kv.setUnavailable(true)
      for (const { daemon } of machines) await daemon.kill()
      await store[Symbol.asyncDispose]()
    },
  }
}
