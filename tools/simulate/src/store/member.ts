/** One process of a member, wired as `openServer` does it, with the checkers attached. */
import {
  bootstrap,
  deriveInitialMembers,
  deriveMemberAndClusterId,
  fetchClusterToJoin,
  type MemberSettings,
  type RunningReplica,
  startStoreReplica,
} from '@cluster/kv-server/internal'
import { isClusterError, type Logger, seededRandom, silentMeter } from '@cluster/prelude'
import { Raft, type RaftOptions, type Ready } from '@cluster/raft'
import {
  applySnapshotLimitDefaults,
  createForceNewClusterMarker,
  createSingleThreadPipeline,
  createStreamTransport,
  decodeMembershipChange,
  encodeInitialMembers,
  type MembershipView,
  PeerLogLossDetector,
  type PeerMessage,
  type PeerTransport,
  probeOtherMembers,
  type WritePipeline,
} from '@cluster/replica/internal'
import { InvariantCheckedRaft, Process, type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import { openSnapshots } from '@cluster/wal'
import { type Clients, proposalTimeoutMs } from './clients.ts'
import { DurableLog } from './durable-log.ts'
import type { History } from './history.ts'
import type { MachineDisk } from './machine-disk.ts'
import { type Endpoint, type Network, peerUrlOf } from './network.ts'
import { V3Endpoint } from './v3/endpoint.ts'
import { directory, openLogOn, randomHex, type Volume } from './volume.ts'

/** The operator's settings: the peer URLs of the initial cluster, and whether this member founds it or joins it. */
export type MachineSettings = Pick<MemberSettings, 'founders' | 'isForcedNewCluster'> & { readonly isJoining?: boolean }

/** What a member, and the handlers of its events, need from its machine. */
export type MemberMachine = {
  readonly name: string
  readonly disk: MachineDisk
  readonly environment: MemberEnvironment
  readonly settings: MachineSettings
  readonly history: History
  readonly member: Member | undefined
  readonly replica: RunningReplica | undefined
  readonly clockRate: number
  readonly bootSkewMs: number
  id: string
  mayForce: boolean
  crash(downMs: number, when?: string): void
  restart(): void
}

/** The parts of the simulation that a member uses, and the events that it reports. */
export type MemberEnvironment = {
  readonly world: SimulationEnvironment
  readonly network: Network
  readonly clients: Clients
  /** Runs a check, so that the code under test cannot swallow what it throws. */
  readonly check: (run: () => void) => void
  /** Whether the transcript has every message. */
  readonly isDetailed: boolean
  readonly onElected: (machine: MemberMachine) => void
  readonly onServing: (machine: MemberMachine) => void
  /** Called when the probe before a forced new cluster has passed. Returns the history that begins. */
  readonly onForcing: (machine: MemberMachine, view: MembershipView) => History
}

/** The true time at the beginning of a run. */
export const epochMs = 1.8e12

export class Member {
  readonly process: Process
  readonly #machine: MemberMachine
  readonly #world: SimulationEnvironment
  readonly #volume: Volume
  /** Set while the member serves clients. */
  replica: RunningReplica | undefined
  /** Likewise, its v3 API. */
  v3: V3Endpoint | undefined
  raft: Raft | undefined
  /** The membership that the transport has been given. */
  view: MembershipView | undefined
  /** Whether the member has published its name. */
  isRegistered = false
  /** Changes of the wall clock since the boot. */
  wallJumpMs = 0
  /** The history's commit index, and the store index of its latest answer, when this process started. */
  startedAt: { readonly index: number; readonly storeIndex: number }
  /** That of the volume while this process runs. Its frames may arrive after a later process has forked the history. */
  #history: History
  #durable: DurableLog | undefined
  #isFetchingSnapshot = false
  #snapshotSentMs = Number.NEGATIVE_INFINITY
  /** How far the cluster time is ahead of virtual time, according to the leader's last message. */
  #heardAheadMs: number | undefined

  constructor(machine: MemberMachine) {
    this.#machine = machine
    this.#world = machine.environment.world
    this.#volume = machine.disk.volume
    this.#history = machine.history
    this.process = new Process(this.#world)
    this.startedAt = machine.history.position
  }

  get isLogOpen(): boolean {
    return this.#durable !== undefined
  }

  readonly #monotonicMs = (): number => 1_000 + this.#world.timeline.nowMs * this.#machine.clockRate

  start(onExit: (error: unknown) => void): void {
    this.#serve(onExit).catch(onExit)
  }

  async #serve(onFatal: (error: Error) => void): Promise<void> {
    const machine = this.#machine
    const { faults, drawn, random, timeline } = this.#world
    const { after } = this.process
    const settings = await this.#findSettings()
    if (!this.process.isAlive) return
    const bootMs = epochMs + machine.bootSkewMs + random.next() * 100 + timeline.nowMs - this.#monotonicMs()
    const replica = await startStoreReplica({
      pipeline: this.#openPipeline(settings),
      snapshots: openSnapshots({ disk: machine.disk.forSnapshots(after), directory, keep: 2 }),
      clock: { monotonicMs: this.#monotonicMs, nowMs: () => bootMs + this.wallJumpMs + this.#monotonicMs() },
      timers: { after, nextTurn: (callback) => void after(0, callback) },
      log: this.#logger(),
      meter: silentMeter,
      directory,
      configured: settings,
      isForcedNewCluster: settings.isForcedNewCluster,
      forceMarker: createForceNewClusterMarker(directory, this.#volume.disk),
      beforeForcing: (view, lastIndex) => this.#beforeForcing(view, lastIndex),
      snapshotLimits: applySnapshotLimitDefaults({ entryCount: drawn.snapshotEvery, entriesKept: faults.entriesKept }),
      // Frequent snapshots are small, and should still have several parts.
      storeOptions: { partBytesMax: 128 * drawn.snapshotEvery },
      mvccOptions: { partBytes: 128 * drawn.snapshotEvery, nodeKeysMax: 4, sliceChangesMax: 4 },
      entryBytesMax: 8192,
      proposalTimeoutMs,
      onFatal,
    })
    if (!this.process.isAlive) return
    this.replica = replica
    const { name, history, environment } = machine
    this.v3 = new V3Endpoint({ name, history, replica, process: this.process }, environment)
    machine.mayForce = false
    machine.environment.check(() => machine.environment.onServing(machine))
    try {
      await bootstrap(replica, settings)
      this.isRegistered = true
    } catch (error) {
      const codes = ['kv-server/start-failed', 'kv-server/not-committed', 'replica/refounded']
      if (!isClusterError(error) || !codes.includes(error.code)) throw error
      // Its writes may time out or be refused, like those of any client. kvd then exits, and is started again.
      after(500, () => machine.restart())
    }
  }

  /** As in kvd, only a member without a log asks the cluster for its ID. */
  async #findSettings(): Promise<MemberSettings> {
    const { name, settings, environment } = this.#machine
    const peerUrls = [peerUrlOf(name)]
    const member = { ...settings, name, peerUrls, clientUrls: [], clusterToken: '', clusterVersion: '2.3.0' }
    if (settings.isJoining !== true || this.#volume.disk.stat(`${directory}/log`) !== undefined) return member
    const others = settings.founders?.flat().filter((url) => !peerUrls.includes(url)) ?? []
    return {
      ...member,
      joins: await fetchClusterToJoin({ peerUrls, others, client: environment.network.clientOf(name) }),
    }
  }

  async #beforeForcing(view: MembershipView, lastIndex: number): Promise<void> {
    const machine = this.#machine
    const { network, onForcing, check } = machine.environment
    await probeOtherMembers(view, lastIndex, network.clientOf(machine.name))
    if (!this.process.isAlive) return
    check(() => {
      this.#history = onForcing(machine, view)
      this.#volume.history = this.#history
    })
    this.startedAt = machine.history.position
    if (this.#durable !== undefined) machine.history.raft.watch(machine.id, this.#durable)
  }

  #openPipeline(settings: MemberSettings): WritePipeline {
    const machine = this.#machine
    const world = this.#world
    const { after } = this.process
    const identity = { ...deriveMemberAndClusterId(settings), extra: randomHex(world) }
    const { log, recovered } = openLogOn(this.#volume.disk, world, identity, this.#monotonicMs)
    const entries = [...recovered.entries]
    const { snapshot } = recovered
    machine.id = recovered.identity.memberId
    if (
      snapshot !== undefined &&
      machine.history.raft.diskOf(machine.id)?.holds(snapshot.index, snapshot.term) === false
    )
      world.reach("a member starts with a leader's snapshot that its log has not recorded")
    this.#durable = new DurableLog(log, recovered, entries)
    machine.history.raft.watch(machine.id, this.#durable)
    const origin = Math.floor(world.random.next() * 2 ** 32)
    const pipeline = createSingleThreadPipeline({
      opened: { log, recovered: { ...recovered, entries } },
      origin,
      monotonicMs: this.#monotonicMs,
      peers: this.#openPeers(settings),
      founding: settings.joins === undefined ? encodeInitialMembers(deriveInitialMembers(settings)) : null,
      random: seededRandom(origin),
      recentMax: world.drawn.snapshotEvery,
      createRaft: (options) => this.#createRaft(options),
      schedule: (callback, afterMs) => after(afterMs, callback),
      sizes: { proposalsBytes: 65_536, appendsBytes: 65_536, committedBytes: 16_384 },
      atDisk: (part) => machine.disk.slow(part),
    })
    if (world.drawn.applyMs === 0) return pipeline
    // The apply thread lags behind consensus.
    const { whenWork } = pipeline
    const late = (work: () => void): void => whenWork(() => after(world.faults.applyMs * world.random.next(), work))
    return Object.assign(pipeline, { whenWork: late })
  }

  #createRaft(options: RaftOptions): Raft {
    const machine = this.#machine
    if (this.#volume.isOutdated) return new Raft(options)
    this.raft = new InvariantCheckedRaft(options, {
      checker: machine.history.raft,
      reach: this.#world.reach,
      onElected: () => machine.environment.onElected(machine),
      onReady: (ready) => this.#onReady(ready),
    })
    return this.raft
  }

  #onReady({ role, persist, committed }: Ready): void {
    const { name, history, environment } = this.#machine
    if (role.kind === 'leader') environment.clients.appended(name, persist.entries)
    for (const { index, kind, data } of committed) {
      if (kind !== 'configuration') continue
      const change = decodeMembershipChange(data)
      if (change?.kind === 'add') history.added.add(change.id)
      if (change?.kind === 'add' && change.votesAtOnce !== true) history.learners.add(change.id)
      if (change?.kind === 'remove') history.removed.set(change.id, index)
      const lastIndex = this.raft?.status.lastIndex ?? index
      this.#durable?.expectCommit(index, { index: lastIndex, term: this.raft?.termAt(lastIndex) ?? role.term })
      this.#crashSoon(0.15, 'right after a membership change')
    }
  }

  #openPeers({ joins, peerUrls, founders = [] }: MemberSettings): PeerTransport {
    const { name, environment } = this.#machine
    const { network } = environment
    const endpoint: Endpoint = {
      host: name,
      process: this.process,
      view: () => this.view,
      history: () => this.#history,
      hasData: () => this.view?.incarnation !== undefined && !this.#volume.isOutdated,
    }
    const peers = createStreamTransport({
      network: {
        openFrames: (options) => network.openFrames(endpoint, options),
        monotonicMs: this.#monotonicMs,
        after: this.process.after,
      },
      members: joins?.members,
      configured: { own: peerUrls, all: founders.flat() },
      loadPeerLogs: (owner) => this.#loadPeerLogs(owner),
      say: (text) => environment.check(() => violated('every frame can be decoded', `${name}: ${text}`)),
    })
    network.listen({ ...endpoint, receive: peers.receive, answer: peers.answer })
    return {
      ...peers,
      send: (message) => {
        if (!this.process.isAlive) return
        this.#onSend(message)
        peers.send(message)
      },
      take: () => {
        const message = peers.take()
        if (message?.type === 'clock' && message.timeMs !== undefined) this.#checkTime(message.from, message.timeMs)
        if (message?.type === 'snapshot-part') this.#isFetchingSnapshot = true
        return message
      },
      know: (view, status) => {
        this.view = view
        peers.know(view, status)
      },
    }
  }

  /** Like the real file, the record is written at once for a new peer, and otherwise within five seconds. */
  #loadPeerLogs(owner: string): PeerLogLossDetector {
    const stored = this.#volume.peerLogs
    let isDue = false
    const save = (): void => {
      isDue = false
      this.#volume.peerLogs = { owner, all: logs.all }
    }
    const logs = new PeerLogLossDetector(stored?.owner === owner ? stored.all : {}, (isNewPeer) => {
      if (isNewPeer || !isDue) this.process.after(isNewPeer ? 1 : 5_000, save)
      isDue = true
    })
    return logs
  }

  #onSend(message: PeerMessage): void {
    const { name, history, environment } = this.#machine
    const { type } = message
    if (type === 'proposals') environment.clients.forwarded(name, message.data)
    else if (type === 'snapshot-part') this.#snapshotSentMs = this.#world.timeline.nowMs
    else if (type === 'vote' || type === 'request-vote' || type === 'append-accepted') {
      history.raft.sent(message)
      if (this.#world.chance(type === 'append-accepted' ? 0.004 : 0.15)) this.audit()
    } else if (type === 'heartbeat-reply' && message.term > (this.#durable?.term ?? message.term)) {
      // Peers must not rely on what a power cut can take back.
      this.#crashSoon(0.5, 'after it has answered in a term that is not durable')
    }
  }

  /** Opens a copy of the disk as a power cut would leave it now, checks it, and continues its log. */
  audit(): void {
    const [durable, { disk, history, environment }] = [this.#durable, this.#machine]
    if (durable === undefined || this.raft === undefined) return
    environment.check(() => disk.audit((recovered) => durable.audit(recovered, history.raft)))
  }

  /** Until the log has recorded a leader's snapshot, the two disagree. A start must reconcile them. */
  onSnapshotStored(): void {
    if (this.#isFetchingSnapshot || this.#world.chance(0.1)) this.audit()
    if (this.#isFetchingSnapshot) this.#crashSoon(0.3, "right after storing a leader's snapshot")
    this.#isFetchingSnapshot = false
  }

  #crashSoon(chance: number, when: string): void {
    const world = this.#world
    if (!Number.isFinite(world.faults.crashEveryMs) || !world.chance(chance)) return
    this.process.after(8 * world.faults.flushMs * world.random.next() ** 2, () => {
      world.reach(`a member crashes ${when}`)
      this.#machine.crash(world.downMs(), ` ${when}`)
    })
  }

  /** Checks that one delayed clock message does not set the member's time back behind the previous message. */
  #checkTime(from: string, timeMs: number): void {
    const { timeline, drawn } = this.#world
    const { replica } = this
    const beforeMs = this.#heardAheadMs
    const heardMs = timeMs - timeline.nowMs
    this.#heardAheadMs = undefined
    if (drawn.applyMs > 0 || replica?.status.leaderId !== from) return
    this.#heardAheadMs = heardMs
    this.process.after(1, () => {
      if (replica.status.leaderId !== from) this.#heardAheadMs = undefined
      if (beforeMs === undefined || this.#heardAheadMs !== heardMs) return
      const behindMs = timeline.nowMs + beforeMs - replica.nowMs()
      if (behindMs > 400)
        violated(
          'a late message does not set the time back',
          `${this.#machine.name} is ${behindMs.toFixed(0)} ms behind`,
        )
    })
  }

  /** A logger that writes to the transcript. */
  #logger(): Logger {
    const say = (message: string, fields: object = {}): void => {
      if (!this.process.isAlive) return
      this.#world.say(`${this.#machine.name} logs: ${message} ${JSON.stringify(fields)}`)
      if ('reason' in fields) this.#world.reach(message)
    }
    return { debug: () => undefined, info: say, warn: say, error: say }
  }

  pause(durationMs: number): void {
    this.#heardAheadMs = undefined
    this.process.pause(durationMs)
  }

  /** Records how far this volume has served. */
  noteStoreIndex(): void {
    this.#volume.storeIndex = Math.max(this.#volume.storeIndex, this.replica?.store.index ?? 0)
    this.#volume.revision = Math.max(this.#volume.revision, this.replica?.v3.store.revision ?? 1)
  }

  async close(): Promise<void> {
    const { replica } = this
    if (this.#world.timeline.nowMs - this.#snapshotSentMs < 500)
      this.#world.reach('a leader stops while it sends a snapshot')
    this.noteStoreIndex()
    this.replica = undefined
    this.v3?.shutDown()
    // No grace period, because it uses real time, which does not pass in a simulation.
    await replica?.close(0)
  }

  end(): void {
    this.noteStoreIndex()
    this.process.end()
    this.v3?.end()
  }
}
