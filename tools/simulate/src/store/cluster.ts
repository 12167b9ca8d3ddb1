/** The machines of a run with their network and clients, and the invariants that are checked across them. */
import type { Replica } from '@cluster/kv-server/internal'
import type { Raft } from '@cluster/raft'
import type { MembershipView } from '@cluster/replica/internal'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import { Clients } from './clients.ts'
import { History } from './history.ts'
import { LeaseClients } from './lease-clients.ts'
import { Machine } from './machine.ts'
import { epochMs, type MachineSettings, type MemberEnvironment, type MemberMachine } from './member.ts'
import { Network, peerUrlOf } from './network.ts'
import { V3Clients } from './v3/clients.ts'
import { emptyVolume } from './volume.ts'
import { Watch } from './watch.ts'

/** Each start may add the error of one time exchange. Delayed readings at a cold start only make the time earlier. */
const clusterTimeErrorMs = { ahead: 3_000, behind: 6_000 }

export class Cluster {
  readonly world: SimulationEnvironment
  readonly network: Network
  readonly clients: Clients
  readonly v3Clients: V3Clients
  readonly leaseClients: LeaseClients
  readonly machines: Machine[] = []
  readonly histories: History[] = []
  /** The history that the operator keeps. It must be healthy at the end. */
  history: History
  /** The first violation that was thrown into the code under test. */
  failure: unknown
  readonly #environment: MemberEnvironment
  /** For each serving member, the applied index at which its state was compared last. */
  readonly #comparedAt = new WeakMap<object, number>()

  constructor(world: SimulationEnvironment, isDetailed: boolean) {
    this.world = world
    this.network = new Network(world, isDetailed)
    this.clients = new Clients(world, this.check)
    this.v3Clients = new V3Clients({
      world,
      check: this.check,
      machines: this.machines,
      isIdle: () => this.clients.isIdle,
    })
    this.leaseClients = new LeaseClients(world, this.check, () => world.pick(this.machines))
    this.history = this.newHistory()
    this.#environment = {
      world,
      network: this.network,
      clients: this.clients,
      check: this.check,
      isDetailed,
      onElected: (machine) => this.#onElected(machine),
      onServing: (machine) => this.#onServing(machine),
      onForcing: (machine, view) => this.#onForcing(machine, view),
    }
    const names = Array.from({ length: world.drawn.founders }, (_, at) => `m${at + 1}`)
    for (const _ of names) this.install({ founders: names.map((name) => [peerUrlOf(name)]) }).start()
  }

  readonly check = (run: () => void): void => {
    try {
      run()
    } catch (error) {
      this.failure ??= error
    }
  }

  newHistory(history = new History(this.world)): History {
    this.histories.push(history)
    return history
  }

  /** Adds a machine with an empty disk, and does not start it. */
  install(settings: MachineSettings): Machine {
    const machine = new Machine(`m${this.machines.length + 1}`, emptyVolume(this.history), settings, this.#environment)
    this.machines.push(machine)
    return machine
  }

  get names(): readonly string[] {
    return this.machines.map(({ name }) => name)
  }

  /** The machines of the voters and learners in the latest committed configuration. */
  get members(): readonly Machine[] {
    const { voters = [], learners = [] } = this.history.raft.latest?.configuration ?? {}
    return this.machines.filter(
      ({ id, history }) => history === this.history && (voters.includes(id) || learners.includes(id)),
    )
  }

  get leader(): Machine | undefined {
    const termOf = ({ member }: Machine): number => member?.raft?.role.term ?? 0
    return this.members
      .filter(({ member }) => member?.raft?.role.kind === 'leader')
      .sort((one, other) => termOf(other) - termOf(one))[0]
  }

  /** The consensus thread acts on the input at its next tick. */
  readonly tellLeaders = (input: (raft: Raft) => void): void => {
    for (const { member } of this.members) if (member?.raft?.role.kind === 'leader') input(member.raft)
  }

  /** Some leaders fail before they have done much. */
  #onElected(machine: MemberMachine): void {
    const { world } = this
    world.say(`${machine.name} (${machine.id}) leads in term ${machine.member?.raft?.role.term}`)
    world.replayTo(machine.name, 300)
    if (!world.chance(world.faults.leadersFail / 2)) return
    world.timeline.after(500 * world.random.next() ** 3, () => {
      if (!world.hasFaults) return
      if (world.chance(0.5)) machine.crash(world.downMs())
      else world.mute(machine.name, this.names, 2_500)
    })
  }

  #onServing(machine: MemberMachine): void {
    const { name, id, history, member, replica } = machine
    this.world.say(`${name} (${id}) serves clients`)
    if (replica === undefined || member === undefined) return
    const { index, storeIndex } = member.startedAt
    if (replica.appliedIndex < index || replica.store.index < storeIndex)
      violated('a member serves only after catching up', `${name} lacks entry ${index} or store index ${storeIndex}`)
    this.#checkTime(machine)
    // A new watcher reads the history from the start, and an existing one resumes at this member.
    const soon = (run: () => void): void => this.world.timeline.after(0, run)
    const reader = new Watch(name, history.store, soon)
    if (history.watches.length === 0) history.watches.push(new Watch(name, history.store, soon))
    history.watches.push(reader)
    reader.resume(machine)
    history.watches[0]?.resume(machine)
    this.v3Clients.onServing(machine)
    this.leaseClients.watch(machine)
  }

  #onForcing(machine: MemberMachine, { clusterId, configuration: { voters } }: MembershipView): History {
    const { name, history, disk, mayForce } = machine
    if (!mayForce) violated('a forced new cluster acts once', `${name} forces again`)
    const answering = this.machines.filter(
      (other) =>
        other !== machine &&
        voters.includes(other.id) &&
        other.member?.view?.clusterId === clusterId &&
        this.network.reaches(name, other.name),
    )
    if (2 * answering.length > voters.length || answering.some(({ member }) => member?.raft?.role.kind === 'leader'))
      violated(
        'a working cluster is not forced',
        `${name} forces a new one, although ${answering.length} voters answer`,
      )
    this.world.reach('a new cluster is forced')
    return this.newHistory(history.fork(disk.volume))
  }

  #checkTime({ name, replica }: MemberMachine): void {
    const aheadMs = (replica?.nowMs() ?? Number.NaN) - epochMs - this.world.timeline.nowMs
    if (aheadMs > clusterTimeErrorMs.ahead || -aheadMs > clusterTimeErrorMs.behind)
      violated("cluster time follows the majority's clocks", `${name} is off by ${aheadMs.toFixed(0)} ms`)
  }

  /** Compares the states, the incarnations, the member lists and the clocks of all serving members. */
  compare(): void {
    const { raft, learners } = this.history
    const idle = raft.latest?.configuration.voters.find((id) => learners.has(id) && !raft.diskOf(id)?.lastIndex)
    if (idle !== undefined) violated('a learner is promoted only after it has caught up', `${idle} has no entry`)
    for (const machine of this.machines) {
      const { name, history, replica, member } = machine
      if (replica === undefined || member?.view === undefined) continue
      this.#checkTime(machine)
      if (this.#comparedAt.get(replica) === replica.appliedIndex) continue
      this.#comparedAt.set(replica, replica.appliedIndex)
      history.store.compare(name, replica)
      history.mvcc.compare(name, replica)
      history.store.checkIncarnation(name, member.view.incarnation)
      if (member.isRegistered) checkMemberRecords(name, history, replica)
      const urls = member.view.members.flatMap(({ peerUrls }) => peerUrls)
      if (new Set(urls).size < urls.length) violated('peer URLs are unique', `${name} lists ${urls.join(', ')}`)
    }
  }
}

/** The records in the store must list Raft's members, and have a tombstone for each removed one. */
function checkMemberRecords(name: string, { removed }: History, { store, members, appliedIndex }: Replica): void {
  // A member that publishes its name just after its removal leaves a directory without a record, which the list ignores.
  const hasRecord = (id: string): boolean => store.valueOf(`/0/members/${id}/raftAttributes`) !== undefined
  const listed = store.childrenOf('/0/members')?.filter(hasRecord).sort().join()
  if (listed !== members.join()) violated('the member list matches Raft', `${name} lists ${listed}, not ${members}`)
  for (const [id, index] of removed) {
    if (index <= appliedIndex && store.valueOf(`/0/removed_members/${id}`) === undefined)
      violated('a removed member has a tombstone', `${name} has none for ${id}`)
  }
}
