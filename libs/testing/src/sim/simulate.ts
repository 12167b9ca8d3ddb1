/**
 * One run of a cluster of `@cluster/raft`: twenty seconds of faults, then ten without, in which the cluster must work
 * again. The seed determines the whole run.
 */
import { type Configuration, firstSnapshot, type Message, type Raft } from '@cluster/raft'
import { RaftInvariantChecker } from './checker.ts'
import { provokeReelection } from './reelection.ts'
import { Server } from './server.ts'
import { describeViolation, violated } from './violation.ts'
import { faultPhaseMs, recoveryPhaseMs, SimulationEnvironment } from './world.ts'

export type SimOutcome = {
  /** The invariant violation; undefined if there was none. */
  readonly violation: string | undefined
  readonly atMs: number
  readonly entries: number
  readonly terms: number
  /** The rare situations that the run has reached. */
  readonly reached: readonly string[]
  /** A readable transcript, one line per event. */
  readonly transcript: readonly string[]
}

export type SimOptions = {
  /** Also record every message in the transcript. */
  readonly isDetailed?: boolean | undefined
}

const allIds = ['a', 'b', 'c', 'd', 'e']

const membersOf = (configuration: Configuration | undefined): readonly string[] =>
  configuration === undefined ? [] : [...configuration.voters, ...configuration.outgoing, ...configuration.learners]

export function simulate(seed: number, options: SimOptions = {}): SimOutcome {
  const run = new RaftRun(seed, options)
  let violation: string | undefined
  try {
    run.start()
    run.injectFaults()
    run.recover()
  } catch (error) {
    violation = describeViolation(error)
  }
  const { committedIndex: entries, terms } = run.checker
  const { timeline, transcript, reached } = run.world
  return { violation, atMs: timeline.nowMs, entries, terms, reached: [...reached], transcript }
}

class RaftRun {
  readonly world: SimulationEnvironment
  readonly checker = new RaftInvariantChecker()
  readonly #isDetailed: boolean
  readonly #servers = new Map<string, Server>()
  #nextValue = 1
  /** The number of commands known to have taken effect. Every later operation must see at least these. */
  #completed = 0

  constructor(seed: number, { isDetailed = false }: SimOptions) {
    this.world = new SimulationEnvironment(seed)
    this.#isDetailed = isDetailed
  }

  /** Starts the servers. This is not done by the constructor, because a start can already violate an invariant. */
  start(): void {
    const environment = {
      world: this.world,
      checker: this.checker,
      send: (message: Message) => this.#send(message),
      elected: (leader: Server) => this.#elected(leader),
    }
    const founders = allIds.slice(0, this.world.faults.founders)
    const snapshotOf = (id: string) => (founders.includes(id) ? firstSnapshot(founders) : undefined)
    for (const id of allIds) this.#servers.set(id, new Server(id, snapshotOf(id), environment))
  }

  #elected(leader: Server): void {
    this.world.say(`${leader.id} leads in term ${leader.raft?.role.term}`)
    this.world.replayTo(leader.id, 300)
    this.#failSoon(leader)
  }

  /** Makes a leader fail in the middle of an election or a membership change. */
  #failSoon(leader: Server): void {
    const { random, timeline, faults } = this.world
    if (random.next() >= faults.leadersFail) return
    // The critical moments: before any follower has the leader's first entry, and while followers are partly caught up.
    const afterMs = faults.delayMs * 8 * random.next() * random.next()
    // Long enough for another leader to be elected.
    const downMs = 1_500 + random.next() * 2_500
    if (random.next() < 0.3) timeline.after(afterMs, () => this.#crash(leader, downMs))
    else timeline.after(random.next() < 0.6 ? 0 : afterMs, () => this.world.isolate([leader.id], allIds, downMs))
  }

  injectFaults(): void {
    const { world } = this
    const { crashEveryMs, pauseEveryMs, cutEveryMs, changeEveryMs, transferEveryMs, reelectEveryMs } = world.faults
    const servers = [...this.#servers.values()]
    const anyServer = (): Server => world.pick(servers)
    world.inject(40, () => this.#operate(anyServer()))
    world.inject(reelectEveryMs, () => this.#reelect())
    world.inject(crashEveryMs, () => this.#crash(anyServer(), world.downMs()))
    world.inject(pauseEveryMs, () => anyServer().pause(world.random.next() * 3_000))
    world.inject(cutEveryMs, () => world.cut(allIds))
    world.inject(changeEveryMs, () => this.#changeMembers())
    world.inject(transferEveryMs, () => this.#tellLeaders((raft) => raft.transferLeadership(world.pick(allIds))))
    world.timeline.runUntil(faultPhaseMs)
  }

  #reelect(): void {
    const leader = this.#leader
    if (leader === undefined) return
    provokeReelection({
      world: this.world,
      machines: allIds,
      leader: leader.id,
      memberId: leader.id,
      write: () => this.#operate(leader),
      tellLeaders: (input) => this.#tellLeaders(input),
    })
  }

  #send(message: Message): void {
    const { world } = this
    const sender = this.#servers.get(message.from)
    const process = sender?.raft
    const isSent = world.carry(message, (isFirst) => {
      // A crash drops most messages that have not left the machine yet.
      if (sender?.raft !== process && world.random.next() < 0.8) return
      this.#servers.get(message.to)?.receive(isFirst ? message : this.#shortened(message))
    })
    if (this.#isDetailed) world.sayMessage(message, isSent)
    // A real transport reports finished or stalled snapshot transfers, and most broken connections.
    if (message.type === 'install-snapshot') {
      world.timeline.after(100, () => sender?.tell((raft) => raft.snapshotEnded(message.to)))
    } else if (!isSent && world.random.next() < 0.5) {
      world.timeline.after(1, () => sender?.tell((raft) => raft.unreachable(message.to)))
    }
  }

  /** Truncates an append: another leader might send smaller batches, and followers must handle that. */
  #shortened(message: Message): Message {
    if (message.type !== 'append-entries') return message
    const count = Math.floor(this.world.random.next() * (message.entries.length + 1))
    return { ...message, entries: message.entries.slice(0, count) }
  }

  /** A client writes or reads. */
  #operate(server: Server): void {
    const began = this.#completed
    if (this.world.random.next() < 0.6) {
      const value = this.#nextValue++
      server.write(value, (position) => this.#finished(`write ${value}`, began, position - 1, position))
    } else {
      server.read((saw) => this.#finished(`a read at ${server.id}`, began, saw, saw))
    }
  }

  /**
   * Linearizability: an operation sees everything that completed before it began.
   *
   * @param began the value of `#completed` when it began
   * @param saw how many commands took effect before it
   * @param through how many have taken effect now that it is done
   */
  #finished(operation: string, began: number, saw: number, through: number): void {
    if (saw < began) violated('linearizability', `${operation} saw ${saw} of ${began} completed commands`)
    this.#completed = Math.max(this.#completed, through)
  }

  #crash(server: Server, downMs: number): void {
    if (server.raft === undefined) return
    server.crash()
    this.world.timeline.after(downMs, () => this.#start(server))
  }

  #start(server: Server): void {
    if (server.raft !== undefined) return
    this.world.say(`${server.id} starts`)
    server.start()
    this.world.replayTo(server.id, 500)
  }

  #tellLeaders(run: (raft: Raft) => void): void {
    for (const server of this.#servers.values()) if (server.raft?.role.kind === 'leader') server.tell(run)
  }

  #changeMembers(): void {
    const { world } = this
    const { random } = world
    if (world.chance(0.25)) {
      this.#removeLeader()
      return
    }
    const changes = Array.from({ length: 1 + Math.floor(random.next() * 3) }, () => ({
      kind: world.pick(['add-voter', 'add-voter', 'add-learner', 'remove'] as const),
      member: world.pick(allIds),
    }))
    // Occasionally two changes at once, as from two operators.
    const times = random.next() < 0.3 ? 2 : 1
    const isLeaving = random.next() < 0.2
    this.#tellLeaders((raft) => {
      for (let time = 0; time < times; time += 1) {
        const transition = random.next() < 0.2 ? 'explicit' : 'auto'
        raft.proposeChange(isLeaving ? { changes: [] } : { changes: changes.slice(time), transition })
      }
    })
    if (this.#leader !== undefined) this.#failSoon(this.#leader)
  }

  /** The leader removes itself. It may be the only member that learns of the commit, and have the longest log. */
  #removeLeader(): void {
    const { world } = this
    const leader = this.#leader
    if (leader === undefined) return
    leader.tell((raft) => raft.proposeChange({ changes: [{ kind: 'remove', member: leader.id }] }))
    if (world.chance(0.5)) return
    world.timeline.after(0.1, () => {
      world.mute(leader.id, allIds, world.downMs())
      this.#operate(leader)
    })
  }

  /** Liveness: after all faults are healed, commands must commit again and all voters must converge. */
  recover(): void {
    const { timeline } = this.world
    this.world.endFaultPhase()
    for (const server of this.#servers.values()) this.#start(server)
    let hasWritten = false
    let hasRead = false
    let terms: number | undefined
    for (let left = recoveryPhaseMs; left > 0; left -= 500) {
      const leader = this.#leader
      const [voter] = this.#votersOf(leader)
      const isVoter = this.#votersOf(leader).includes(leader?.id ?? '')
      // If removed leaders do not step down by themselves, an operator has to transfer leadership.
      if (voter !== undefined && !isVoter) leader?.tell((raft) => raft.transferLeadership(voter))
      this.#startMembers()
      this.#stopRemoved(leader)
      if (left <= recoveryPhaseMs / 2 && isVoter) terms ??= this.checker.terms
      if (left > 1_000) {
        leader?.write(this.#nextValue++, () => {
          hasWritten = true
        })
        this.#servers.get(voter ?? '')?.read(() => {
          hasRead = true
        })
      }
      timeline.runUntil(timeline.nowMs + 500)
    }
    if (!hasWritten || !hasRead) {
      violated('a healed cluster makes progress', `no ${hasWritten ? 'read' : 'command'} was answered in ten seconds`)
    }
    if (this.checker.terms > (terms ?? 0)) violated('a working leader stays in office', 'another one was elected')
    const states = this.#votersOf(this.#leader).map((id) => this.#servers.get(id)?.commands.join() ?? '')
    if (new Set(states).size !== 1) violated('all voters converge', `there are ${new Set(states).size} states`)
  }

  /**
   * A change proposed during the fault phase can be applied late and add a stopped server, which an election may need.
   */
  #startMembers(): void {
    const members = membersOf(this.checker.latest?.configuration)
    for (const server of this.#servers.values()) if (members.includes(server.id)) this.#start(server)
  }

  /** A member that missed its own removal would campaign forever; a real service tells it to stop. */
  #stopRemoved(leader: Server | undefined): void {
    const status = leader?.raft?.status
    if (status === undefined || status.applied < this.checker.committedIndex) return
    const members = membersOf(status.configuration)
    for (const server of this.#servers.values()) {
      if (!members.includes(server.id) && server !== leader && server.raft !== undefined) server.crash()
    }
  }

  get #leader(): Server | undefined {
    const leaders = [...this.#servers.values()].filter(({ raft }) => raft?.role.kind === 'leader')
    const termOf = ({ raft }: Server): number => raft?.role.term ?? 0
    return leaders.sort((one, other) => termOf(other) - termOf(one))[0]
  }

  #votersOf(server: Server | undefined): readonly string[] {
    return server?.raft?.status.configuration.voters ?? []
  }
}
