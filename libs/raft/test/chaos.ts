/**
 * A cluster in a world that one seed decides: messages are lost, repeated, late and out of order, links are cut one way,
 * disks flush when they like, members crash, and everything else a caller may do happens too. After each step the safety
 * properties of Raft are checked (dissertation §3, figure 3.2).
 */
import { assert, type Random, seededRandom } from '@cluster/prelude'
import { type Entry, firstSnapshot, type Message } from '@cluster/raft'
import { command, Machine, numberIn } from './machine.ts'

const founders = ['a', 'b', 'c']
const everybody = [...founders, 'd', 'e']

export class Chaos {
  readonly #random: Random
  readonly #machines = new Map<string, Machine>()
  #inFlight: Message[] = []
  readonly #cuts = new Set<string>()
  /** Each seed has its own fault rates. */
  readonly #loss: number
  readonly #repeats: number
  readonly #crashes: number
  #nextValue = 1

  /** The entry that any member applied at each index. */
  readonly #applied: string[] = []
  readonly #leaders = new Map<number, string>()
  readonly #commits = new Map<string, number>()
  /** The highest index that any member had applied when each read was requested. */
  readonly #reads = new Map<string, number>()
  /** For the test that the same seed does the same. */
  readonly transcript: string[] = []

  constructor(seed: number) {
    const random = seededRandom(seed)
    this.#random = random
    this.#loss = random.next() * 0.3
    this.#repeats = random.next() * 0.3
    this.#crashes = random.next() < 0.3 ? 0 : 0.003
    const settings = {
      preVote: random.next() < 0.7,
      checkQuorum: random.next() < 0.7,
      stepDownOnRemoval: random.next() < 0.7,
      inflightAppendsMax: random.next() < 0.5 ? 2 : 256,
      appendBytesMax: random.next() < 0.5 ? 8 : 1_000,
    }
    for (const id of everybody) {
      const snapshot = founders.includes(id) ? firstSnapshot(founders) : undefined
      const machine = new Machine({ id, random, snapshot, ...settings })
      machine.onApplied = (entry) => this.#noteApplied(entry)
      machine.onInstalled = ({ index }) => this.#checkState(machine, index)
      machine.onRead = (read) => {
        const key = `${id} ${read.read}`
        const committed = this.#reads.get(key)
        assert(committed !== undefined, 'an answer belongs to a read')
        this.#reads.delete(key)
        if (read.kind === 'confirmed') assert(read.index >= committed, 'no read is older than what ended before it')
      }
      this.#machines.set(id, machine)
    }
  }

  #draw(below: number): number {
    return Math.floor(this.#random.next() * below)
  }

  #pick<Item>(items: readonly Item[]): Item {
    const item = items[this.#draw(items.length)]
    assert(item !== undefined, 'there is one to pick')
    return item
  }

  step(): void {
    const machine = this.#machines.get(this.#pick(everybody))
    assert(machine !== undefined, 'everybody has a machine')
    if (this.#random.next() < this.#crashes) this.#disturb(machine)
    else if (machine.isUp) this.#use(machine)
    else if (this.#random.next() < 0.02) machine.start()
    this.#check()
  }

  #disturb(machine: Machine): void {
    this.transcript.push(`disturb ${machine.id}`)
    if (machine.isUp && this.#random.next() < 0.5) machine.crash()
    else if (this.#cuts.size > 2) this.#cuts.clear()
    else this.#cuts.add(`${machine.id} ${this.#pick(everybody)}`)
  }

  #use(machine: Machine): void {
    const { raft } = machine
    const action = this.#draw(100)
    if (action < 50) this.#deliverOne()
    else if (action < 70) this.#send(machine.work())
    else if (action < 82) this.#send(machine.flush(1 + this.#draw(3)))
    else if (action < 90) raft.tick()
    else if (action < 95) raft.propose(command(this.#nextValue++))
    else if (action < 97) this.#reads.set(`${machine.id} ${raft.readIndex()}`, this.#applied.length - 1)
    else if (action < 98) machine.compact(this.#draw(10))
    else this.#administer(machine)
  }

  /** Rare operations: membership changes, transfers and transport reports. */
  #administer({ raft }: Machine): void {
    const member = this.#pick(everybody)
    const kinds = ['add-voter', 'add-voter', 'add-learner', 'remove'] as const
    const changes = Array.from({ length: this.#draw(4) }, () => ({
      kind: this.#pick(kinds),
      member: this.#pick(everybody),
    }))
    const transition = this.#pick(['auto', 'auto', 'implicit', 'explicit'] as const)
    const action = this.#draw(4)
    if (action === 0) raft.proposeChange({ changes, transition })
    else if (action === 1) raft.transferLeadership(member)
    else if (action === 2) raft.unreachable(member)
    else raft.forgetLeader()
  }

  #send(messages: readonly Message[]): void {
    this.#inFlight.push(...messages)
  }

  /** Any message may be the next one to arrive. */
  #deliverOne(): void {
    const at = this.#draw(Math.min(this.#inFlight.length, 20))
    const message = this.#inFlight[at]
    if (message === undefined) return
    const isRepeated = this.#random.next() < this.#repeats && this.#inFlight.length < 1_000
    if (!isRepeated) this.#inFlight.splice(at, 1)
    const isLost = this.#random.next() < this.#loss || this.#cuts.has(`${message.from} ${message.to}`)
    this.transcript.push(`${message.from} to ${message.to}: ${message.type}${isLost ? ', lost' : ''}`)
    const to = this.#machines.get(message.to)
    if (to?.isUp === true && !isLost) to.raft.step(message)
    this.#reportSnapshot(message)
  }

  #reportSnapshot({ type, from, to }: Message): void {
    const sender = this.#machines.get(from)
    if (type === 'install-snapshot' && sender?.isUp === true) sender.raft.snapshotEnded(to)
  }

  #noteApplied({ index, term, kind, data }: Entry): void {
    const entry = `${term} ${kind} ${kind === 'command' ? numberIn(data) : ''}`
    this.#applied[index] ??= entry
    assert(this.#applied[index] === entry, `state machine safety: ${index} is ${this.#applied[index]} and ${entry}`)
  }

  #checkState({ commands }: Machine, index: number): void {
    const expected = this.#applied.slice(0, index + 1).flatMap((entry) => /command (\d+)/.exec(entry)?.[1] ?? [])
    assert(expected.join() === commands.join(), `a snapshot at ${index} holds what was applied up to there`)
  }

  #check(): void {
    for (const { id, boots, raft } of this.#running()) {
      const { role, commit, firstIndex, lastIndex } = raft.status
      const process = `${id} ${boots}`
      assert(commit >= (this.#commits.get(process) ?? 0), 'commit never decreases while a member runs')
      this.#commits.set(process, commit)
      if (role.kind !== 'leader') continue
      const known = this.#leaders.get(role.term)
      assert(known === undefined || known === id, `election safety: ${known} and ${id} lead in term ${role.term}`)
      if (known === id) continue
      this.#leaders.set(role.term, id)
      this.transcript.push(`${id} leads in ${role.term} from ${lastIndex}`)
      this.#checkCompleteness(raft, firstIndex)
    }
  }

  /** Leader completeness: a new leader has everything that was ever committed. */
  #checkCompleteness(raft: Machine['raft'], firstIndex: number): void {
    for (let index = firstIndex; index < this.#applied.length; index += 1) {
      const term = raft.termAt(index)
      assert(this.#applied[index]?.startsWith(`${term} `), `leader completeness: ${index} is of term ${term}`)
    }
  }

  /** Log matching: where two logs have the same term at an index, they are the same up to there. */
  checkLogs(): void {
    const running = this.#running()
    for (const [at, { raft: one }] of running.entries()) {
      for (const { raft: other } of running.slice(at + 1)) {
        let isSame = false
        const first = Math.max(one.status.firstIndex, other.status.firstIndex)
        for (let index = Math.min(one.status.lastIndex, other.status.lastIndex); index >= first; index -= 1) {
          const isEqual = one.termAt(index) === other.termAt(index)
          assert(isEqual || !isSame, `log matching: two logs agree behind ${index} and not there`)
          isSame ||= isEqual
        }
      }
    }
  }

  #running(): readonly Machine[] {
    return [...this.#machines.values()].filter(({ isUp }) => isUp)
  }

  /** Heals all faults and expects the cluster to commit again. Returns the total number of committed entries. */
  recover(): number {
    this.#cuts.clear()
    for (const machine of this.#machines.values()) if (!machine.isUp) machine.start()
    const value = this.#nextValue++
    for (let round = 0; round < 2_000; round += 1) {
      for (const { raft } of this.#machines.values()) raft.tick()
      for (let exchange = 0; exchange < 8; exchange += 1) this.#exchange()
      this.#check()
      const voters = this.#voters()
      if (voters.length > 0 && voters.every(({ commands }) => commands.includes(value))) return this.#applied.length
      const leader = this.#leader()
      if (round % 20 !== 0 || leader === undefined) continue
      // With stepDownOnRemoval off, a removed leader leads until it is told to hand over.
      const [voter] = voters
      if (voter !== undefined && !voters.includes(leader)) leader.raft.transferLeadership(voter.id)
      leader.raft.propose(command(value))
    }
    throw new Error(`no progress: ${JSON.stringify(this.#running().map(({ raft }) => raft.status))}`)
  }

  #leader(): Machine | undefined {
    const leaders = this.#running().filter(({ raft }) => raft.status.role.kind === 'leader')
    return leaders.sort((one, other) => other.raft.status.role.term - one.raft.status.role.term)[0]
  }

  #voters(): readonly Machine[] {
    const voters = this.#leader()?.raft.status.configuration.voters ?? []
    return voters.flatMap((id) => this.#machines.get(id) ?? [])
  }

  #exchange(): void {
    for (const machine of this.#machines.values()) {
      this.#send(machine.work())
      this.#send(machine.flush())
    }
    const messages = this.#inFlight
    this.#inFlight = []
    for (const message of messages) {
      this.#machines.get(message.to)?.raft.step(message)
      this.#reportSnapshot(message)
    }
  }
}
