/**
 * A simulated Raft cluster whose members, disks and network act only on recorded commands. The recording's `driver`
 * setting says how a `Ready` is processed: all at once (`whole`, `single`), or with disk writes and applies completing
 * separately (`async`).
 */
import { assert } from '@cluster/prelude'
import {
  type Entry,
  type HardState,
  type Message,
  type ProposalResult,
  Raft,
  type RaftOptions,
  type Ready,
  type Snapshot,
} from '@cluster/raft'
import { objectIn, type RecordedCase } from '../recorded-cases.ts'
import { changesIn, configurationIn, transitionIn } from './raft-configuration.ts'

/** The state of a member that survives a crash. */
type Disk = {
  hardState: HardState
  /** The state machine: its last applied entry, and the membership at that point. */
  state: Snapshot
  /** The log. It may start with entries that the state machine has already applied. */
  entries: readonly Entry[]
}

export type ScriptedMember = {
  readonly id: string
  disk: Disk
  /** Undefined while the member is down. */
  raft: Raft | undefined
  /** Whether the member's disk is stalled, so that no `Ready` is processed. */
  isHeld: boolean
  boots: number
  readonly readData: Map<number, string>
  /** For the `async` driver: the `Ready`s not yet persisted (`writes`) and not yet applied (`batches`). */
  writes: Ready[]
  batches: Ready[]
}

export type AnsweredRead = { readonly node: number; readonly data: string; readonly index: number }

const noData = new Uint8Array(0)

/** The limit that detects a command which never settles. */
const roundsMax = 2_000

export class ScriptedRaftCluster {
  readonly #settings: RecordedCase
  readonly #machines = new Map<string, ScriptedMember>()
  #inFlight: Message[] = []
  #reads: AnsweredRead[] = []

  constructor(recorded: RecordedCase) {
    this.#settings = objectIn(recorded, 'settings')
    const nodes = recorded['nodes']
    assert(Array.isArray(nodes), 'the case names its nodes')
    for (const node of nodes) this.#start(String(node), objectIn(recorded, 'snapshot'))
  }

  machine(id: string): ScriptedMember | undefined {
    return this.#machines.get(id)
  }

  /** Does what the command says, and everything that follows from it. */
  run(command: RecordedCase): {
    readonly outcome: ProposalResult | undefined
    readonly reads: readonly AnsweredRead[]
  } {
    this.#reads = []
    const outcome = this.#do(command)
    this.#drain()
    return { outcome, reads: this.#reads }
  }

  #do(command: RecordedCase): ProposalResult | undefined {
    const machine = this.#machines.get(String(command['node']))
    switch (command['do']) {
      case 'start':
        this.#start(String(command['node']), objectIn(command, 'snapshot'))
        return undefined
      case 'restart':
        if (machine !== undefined && machine.raft === undefined) this.#boot(machine)
        return undefined
      case 'deliver':
        this.#deliver(command)
        return undefined
      case 'drop':
        this.#take(command)
        return undefined
      case 'settle':
        this.#settle(command['nodes'])
        return undefined
      default:
        return machine?.raft === undefined ? undefined : this.#tell(machine, machine.raft, command)
    }
  }

  #tell(machine: ScriptedMember, raft: Raft, command: RecordedCase): ProposalResult | undefined {
    const other = String(command['to'])
    switch (command['do']) {
      case 'crash':
        machine.raft = undefined
        return undefined
      case 'hold':
      case 'release':
        machine.isHeld = command['do'] === 'hold'
        return undefined
      case 'ready':
        this.#takeReady(machine)
        return undefined
      case 'persisted':
        this.#finishWrite(machine)
        return undefined
      case 'applied':
        this.#finishBatch(machine)
        return undefined
      case 'tick':
        // Our sole voter campaigns without waiting for a timeout, so its ticks are skipped.
        if (isAlone(raft)) return undefined
        for (let left = Number(command['times']); left > 0; left -= 1) raft.tick()
        return undefined
      case 'campaign':
        raft.campaign()
        return undefined
      case 'propose':
        return raft.propose(new TextEncoder().encode(String(command['data'])))
      case 'change':
        return raft.proposeChange({ changes: changesIn(command), transition: transitionIn(command) })
      case 'readIndex':
        machine.readData.set(raft.readIndex(), String(command['data']))
        return undefined
      case 'transfer':
        raft.transferLeadership(other)
        return undefined
      case 'forgetLeader':
        raft.forgetLeader()
        return undefined
      case 'unreachable':
        raft.unreachable(other)
        return undefined
      case 'snapshotFailed':
        raft.snapshotEnded(other)
        return undefined
      case 'compact':
        compact(machine, raft, Number(command['upTo']))
        return undefined
      case 'sendSnapshot': {
        const { term } = raft.status.role
        const snapshot = machine.disk.state
        this.#inFlight.push({ type: 'install-snapshot', from: machine.id, to: other, term, snapshot })
        return undefined
      }
      default:
        throw new Error(`the command ${String(command['do'])} is not known`)
    }
  }

  #start(id: string, recorded: RecordedCase): void {
    const { index = 0, term = 0 } = recorded
    const state = {
      index: Number(index),
      term: Number(term),
      configuration: configurationIn(recorded),
      data: noData,
    }
    const hardState = { term: state.term, votedFor: undefined, commit: state.index }
    const disk = { hardState, state, entries: [] }
    const readData = new Map<number, string>()
    const machine: ScriptedMember = {
      id,
      disk,
      raft: undefined,
      isHeld: false,
      boots: 0,
      readData,
      writes: [],
      batches: [],
    }
    this.#machines.set(id, machine)
    this.#boot(machine)
  }

  #boot(machine: ScriptedMember): void {
    const { hardState, state, entries } = machine.disk
    machine.isHeld = false
    machine.boots += 1
    machine.writes = []
    machine.batches = []
    machine.readData.clear()
    // The first random number seeds the read IDs, and differs for each boot. The later ones make election timeouts
    // infinite, so that only recorded commands start elections.
    const draws = [machine.boots / 10_000]
    const random = { next: () => draws.shift() ?? Number.POSITIVE_INFINITY }
    machine.raft = new Raft({
      id: machine.id,
      random,
      snapshot: state,
      hardState,
      entries,
      ...settingsOf(this.#settings),
    })
  }

  #running(): readonly ScriptedMember[] {
    return [...this.#machines.values()].filter(({ raft }) => raft !== undefined).sort(byNumber)
  }

  #drain(): void {
    if (this.#settings['driver'] !== 'whole') return
    for (const machine of this.#running()) {
      for (let round = 0; !machine.isHeld && this.#takeReady(machine); round += 1) assertEnds(round)
    }
  }

  /** Returns false if there was nothing to do. */
  #takeReady(machine: ScriptedMember): boolean {
    const { raft } = machine
    if (raft === undefined) return false
    // etcd's Raft fetches a snapshot of the current state on demand. Emulate that by refreshing ours before each Ready.
    const { applied, firstIndex } = raft.status
    if (applied >= firstIndex - 1) raft.compact(raft.snapshotAt(applied, noData), firstIndex - 1)
    const ready = raft.ready()
    if (ready === undefined) return false
    this.#inFlight.push(...ready.sendNow)
    for (const read of ready.reads) {
      const data = machine.readData.get(read.read)
      if (read.kind === 'confirmed' && data !== undefined) {
        this.#reads.push({ node: Number(machine.id), data, index: read.index })
      }
    }
    const { snapshot, entries, hardState } = ready.persist
    const isWrite = snapshot !== undefined || entries.length > 0 || hardState !== undefined
    if (isWrite || ready.sendAfterSync.length > 0) machine.writes.push(ready)
    if (ready.committed.length > 0) machine.batches.push(ready)
    if (this.#settings['driver'] !== 'async') while (this.#finishWrite(machine) || this.#finishBatch(machine));
    return true
  }

  #finishWrite(machine: ScriptedMember): boolean {
    const ready = machine.writes.shift()
    if (ready === undefined) return false
    const { snapshot, entries, hardState } = ready.persist
    const { disk } = machine
    if (snapshot !== undefined) {
      disk.state = snapshot
      disk.entries = []
    }
    const [first] = entries
    if (first !== undefined) disk.entries = [...disk.entries.filter(({ index }) => index < first.index), ...entries]
    if (hardState !== undefined) disk.hardState = hardState
    this.#inFlight.push(...ready.sendAfterSync)
    machine.raft?.persisted(ready.number)
    return true
  }

  #finishBatch(machine: ScriptedMember): boolean {
    const last = machine.batches.shift()?.committed.at(-1)
    if (last === undefined || machine.raft === undefined) return false
    machine.raft.applied(last.index)
    machine.disk.state = machine.raft.snapshotAt(last.index, noData)
    return true
  }

  #take(command: RecordedCase): readonly Message[] {
    const { from, to, kind, count, newest, keep } = command
    const isMeant = (message: Message): boolean =>
      (from === undefined || message.from === String(from)) &&
      (to === undefined || message.to === String(to)) &&
      (kind === undefined || recordedKinds[message.type] === kind)
    const meant = this.#inFlight.filter(isMeant)
    const taken = newest === true ? meant.slice(-1) : meant.slice(0, count === undefined ? undefined : Number(count))
    if (keep !== true) this.#inFlight = this.#inFlight.filter((message) => !taken.includes(message))
    return taken
  }

  #deliver(command: RecordedCase): boolean {
    const taken = this.#take(command)
    for (const message of taken) {
      this.#machines.get(message.to)?.raft?.step(message)
      this.#drain()
    }
    return taken.length > 0
  }

  #settle(nodes: unknown): void {
    for (let isBusy = true, round = 0; isBusy; round += 1) {
      assertEnds(round)
      isBusy = false
      const known = new Set([...this.#machines.keys(), ...this.#inFlight.map(({ to }) => to)])
      const ids = Array.isArray(nodes)
        ? nodes.map(String)
        : [...known].sort((one, other) => Number(one) - Number(other))
      const machines = ids.flatMap((id) => this.#machines.get(id) ?? [])
      if (this.#settings['driver'] !== 'whole') {
        for (const machine of machines) if (this.#takeReady(machine)) isBusy = true
      }
      for (const to of ids) if (this.#deliver({ to })) isBusy = true
      if (this.#settings['driver'] !== 'async') continue
      for (const machine of machines) while (this.#finishWrite(machine)) isBusy = true
      for (const machine of machines) while (this.#finishBatch(machine)) isBusy = true
    }
  }
}

const byNumber = (one: ScriptedMember, other: ScriptedMember): number => Number(one.id) - Number(other.id)

function isAlone({ status: { role, configuration } }: Raft): boolean {
  return role.kind !== 'leader' && configuration.voters.length + configuration.outgoing.length === 1
}

const assertEnds = (round: number): void => assert(round < roundsMax, 'the members come to rest')

function compact({ disk }: ScriptedMember, raft: Raft, upTo: number): void {
  const last = Math.min(upTo, disk.state.index)
  if (last < raft.status.firstIndex) return
  // The last compacted entry stays on disk, because its term is needed after a restart.
  disk.entries = disk.entries.filter(({ index }) => index >= last)
  raft.compact(disk.state, last)
}

function settingsOf(recorded: RecordedCase): Partial<RaftOptions> {
  const { electionTick, heartbeatTick, window, oneEntryPerMessage, applyOneByOne } = recorded
  return {
    electionTicks: Number(electionTick),
    heartbeatTicks: Number(heartbeatTick),
    preVote: recorded['preVote'] === true,
    checkQuorum: recorded['checkQuorum'] === true,
    stepDownOnRemoval: recorded['stepDownOnRemoval'] === true,
    inflightAppendsMax: window === undefined ? undefined : Number(window),
    appendBytesMax: oneEntryPerMessage === true || applyOneByOne === true ? 0 : undefined,
  }
}

const recordedKinds: Readonly<Record<Message['type'], string>> = {
  'append-entries': 'append',
  'append-accepted': 'appendReply',
  'append-rejected': 'appendReply',
  heartbeat: 'heartbeat',
  'heartbeat-reply': 'heartbeatReply',
  'request-vote': 'vote',
  vote: 'voteReply',
  'request-pre-vote': 'preVote',
  'pre-vote': 'preVoteReply',
  'install-snapshot': 'snapshot',
  'timeout-now': 'timeoutNow',
  'forward-proposal': 'propose',
  'forward-read': 'readIndex',
  'forward-transfer': 'transfer',
  'read-answer': 'readIndexReply',
}
