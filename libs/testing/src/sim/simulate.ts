/**
 * One life of a cluster of `@cluster/raft`: twenty seconds in which everything may happen, then ten in which nothing does
 * and all must work again. The seed decides everything.
 */
import { type Configuration, firstSnapshot, type Message, type Raft } from '@cluster/raft'
import { broken, promiseOf } from './violation.ts'
import { Judge } from './checker.ts'
import { Server } from './server.ts'
import { recoveryMs, stormMs, World } from './world.ts'

export type SimOutcome = {
  /** Undefined: every promise was kept. */
  readonly broken: string | undefined
  readonly atMs: number
  readonly entries: number
  readonly terms: number
  /** What happened, one line each, for people. */
  readonly transcript: readonly string[]
}

export type SimOptions = {
  /** Write down each message, too. */
  readonly isDetailed?: boolean | undefined
}

const everybody = ['a', 'b', 'c', 'd', 'e']

const membersOf = (configuration: Configuration | undefined): readonly string[] =>
  configuration === undefined ? [] : [...configuration.voters, ...configuration.outgoing, ...configuration.learners]

export function simulate(seed: number, options: SimOptions = {}): SimOutcome {
  const life = new Life(seed, options)
  let promise: string | undefined
  try {
    life.storm()
    life.recover()
  } catch (error) {
    promise = promiseOf(error)
  }
  const { judge, world } = life
  const { timeline, transcript } = world
  return { broken: promise, atMs: timeline.nowMs, entries: judge.entries, terms: judge.terms, transcript }
}

class Life {
  readonly world: World
  readonly judge = new Judge()
  readonly #isDetailed: boolean
  readonly #servers: ReadonlyMap<string, Server>
  #nextValue = 1

  constructor(seed: number, { isDetailed = false }: SimOptions) {
    this.world = new World(seed)
    this.#isDetailed = isDetailed
    const around = {
      world: this.world,
      judge: this.judge,
      send: (message: Message) => this.#send(message),
      elected: (leader: Server, raft: Raft) => this.#elected(leader, raft),
    }
    const founders = everybody.slice(0, this.world.weather.founders)
    const snapshotOf = (id: string) => (founders.includes(id) ? firstSnapshot(founders) : undefined)
    this.#servers = new Map(everybody.map((id) => [id, new Server(id, snapshotOf(id), around)]))
  }

  #elected(leader: Server, raft: Raft): void {
    this.world.say(`${leader.id} leads in term ${raft.status.role.term}`)
    this.judge.elected(leader.id, raft)
    this.#failSoon(leader)
  }

  /** A leader that has just begun something, and fails before it is done. */
  #failSoon(leader: Server): void {
    const { random, timeline, weather } = this.world
    if (random.next() >= weather.leadersFail) return
    // The delicate moments: before anybody has its first entry, or when some have a part of what they lacked.
    const afterMs = weather.delayMs * 8 * random.next() * random.next()
    // Long enough for another one to be elected.
    const downMs = 1_500 + random.next() * 2_500
    if (random.next() < 0.3) timeline.after(afterMs, () => this.#crash(leader, downMs))
    else timeline.after(random.next() < 0.6 ? 0 : afterMs, () => this.world.cutOff(leader.id, everybody, downMs))
  }

  storm(): void {
    const { world } = this
    const { crashEveryMs, pauseEveryMs, cutEveryMs, changeEveryMs, transferEveryMs } = world.weather
    const anyServer = (): Server => world.pick([...this.#servers.values()])
    world.often(40, () => this.#operate(anyServer()))
    world.often(500, () => this.judge.compareLogs([...this.#servers.values()].flatMap(({ raft }) => raft ?? [])))
    world.often(crashEveryMs, () => this.#crash(anyServer(), world.downMs()))
    world.often(pauseEveryMs, () => anyServer().pause(world.random.next() * 3_000))
    world.often(cutEveryMs, () => world.cut(everybody))
    world.often(changeEveryMs, () => this.#changeMembers())
    world.often(transferEveryMs, () => this.#tellLeaders((raft) => raft.transferLeadership(world.pick(everybody))))
    world.timeline.runUntil(stormMs)
  }

  #send(message: Message): void {
    const { world } = this
    const sender = this.#servers.get(message.from)
    const process = sender?.raft
    const isSent = world.carry(message, (isFirst) => {
      // A crash takes with it most of what had not left the machine.
      if (sender?.raft !== process && world.random.next() < 0.8) return
      this.#servers.get(message.to)?.receive(isFirst ? message : this.#shortened(message))
    })
    if (this.#isDetailed) world.sayMessage(message, isSent)
    // A transport notices when a snapshot is through or stuck, and most broken connections.
    if (message.type === 'install-snapshot') {
      world.timeline.after(100, () => sender?.tell((raft) => raft.snapshotEnded(message.to)))
    } else if (!isSent && world.random.next() < 0.5) {
      world.timeline.after(1, () => sender?.tell((raft) => raft.unreachable(message.to)))
    }
  }

  /** Another leader might send fewer entries at once: whoever gets them must cope with that, too. */
  #shortened(message: Message): Message {
    if (message.type !== 'append-entries') return message
    const count = Math.floor(this.world.random.next() * (message.entries.length + 1))
    return { ...message, entries: message.entries.slice(0, count) }
  }

  /** A client writes or reads. */
  #operate(server: Server): void {
    const began = this.judge.doneThrough
    if (this.world.random.next() < 0.6) {
      const value = this.#nextValue++
      server.write(value, (position) => this.judge.finished(`write ${value}`, began, position - 1, position))
    } else {
      server.read((saw) => this.judge.finished(`a read at ${server.id}`, began, saw, saw))
    }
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
  }

  #tellLeaders(run: (raft: Raft) => void): void {
    for (const server of this.#servers.values()) if (server.raft?.status.role.kind === 'leader') server.tell(run)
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
      member: world.pick(everybody),
    }))
    // Now and then two at once, as operators do who do not know of each other.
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

  /** The leader removes itself. Perhaps it alone hears that this is committed, and has the longest log. */
  #removeLeader(): void {
    const { world } = this
    const leader = this.#leader
    if (leader === undefined) return
    leader.tell((raft) => raft.proposeChange({ changes: [{ kind: 'remove', member: leader.id }] }))
    if (world.chance(0.5)) return
    world.timeline.after(0.1, () => {
      world.mute(leader.id, everybody, world.downMs())
      this.#operate(leader)
    })
  }

  /** Everything is repaired: commands must take effect again, and all voters must come to the same state. */
  recover(): void {
    const { timeline } = this.world
    this.world.endStorm()
    for (const server of this.#servers.values()) this.#start(server)
    let hasWritten = false
    let hasRead = false
    let terms: number | undefined
    for (let left = recoveryMs; left > 0; left -= 500) {
      const leader = this.#leader
      const [voter] = this.#votersOf(leader)
      // Where removed leaders stay, an operator has to make them hand over.
      if (voter !== undefined && !this.#votersOf(leader).includes(leader?.id ?? '')) {
        leader?.tell((raft) => raft.transferLeadership(voter))
      }
      this.#startMembers()
      this.#stopRemoved(leader)
      if (left <= recoveryMs / 2 && leader !== undefined) terms ??= this.judge.terms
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
      broken('a cluster that is whole works', `no ${hasWritten ? 'read' : 'command'} was answered in ten seconds`)
    }
    if (this.judge.terms > (terms ?? 0)) broken('nobody disturbs a leader that works', 'another one was elected')
    const states = this.#votersOf(this.#leader).map((id) => this.#servers.get(id)?.commands.join() ?? '')
    if (new Set(states).size !== 1) broken('all voters come to the same state', `there are ${new Set(states).size}`)
  }

  /** A change from the storm can come into force late, and add a server that was stopped. An election may need it. */
  #startMembers(): void {
    const members = membersOf(this.judge.configuration)
    for (const server of this.#servers.values()) if (members.includes(server.id)) this.#start(server)
  }

  /** Who missed its own removal would stand for election for ever; a real service tells it to stop. */
  #stopRemoved(leader: Server | undefined): void {
    const status = leader?.raft?.status
    if (status === undefined || status.applied < this.judge.entries - 1) return
    const members = membersOf(status.configuration)
    for (const server of this.#servers.values()) {
      if (!members.includes(server.id) && server !== leader && server.raft !== undefined) server.crash()
    }
  }

  get #leader(): Server | undefined {
    const leaders = [...this.#servers.values()].filter(({ raft }) => raft?.status.role.kind === 'leader')
    const termOf = ({ raft }: Server): number => raft?.status.role.term ?? 0
    return leaders.sort((one, other) => termOf(other) - termOf(one))[0]
  }

  #votersOf(server: Server | undefined): readonly string[] {
    return server?.raft?.status.configuration.voters ?? []
  }
}
