/** Members and a network that a test drives step by step. */
import { firstSnapshot, type Message } from '@cluster/raft'
import { Machine, type MachineOptions } from './machine.ts'

export class Cluster {
  readonly machines = new Map<string, Machine>()
  inFlight: Message[] = []
  /** Messages that the network loses. */
  isLost: (message: Message) => boolean = () => false
  readonly #settings: Partial<MachineOptions>

  constructor(ids: string, settings: Partial<MachineOptions> = {}) {
    this.#settings = settings
    for (const id of ids) this.machines.set(id, new Machine({ id, snapshot: firstSnapshot([...ids]), ...settings }))
  }

  machine(id: string): Machine {
    const machine = this.machines.get(id)
    if (machine === undefined) throw new Error(`no machine ${id}`)
    return machine
  }

  /** A machine that is in no configuration yet. */
  join(id: string): Machine {
    const machine = new Machine({ id, ...this.#settings })
    this.machines.set(id, machine)
    return machine
  }

  /** Processes the `Ready`s of the members. Their messages stay in flight. */
  work(...ids: readonly string[]): void {
    for (const machine of ids.length === 0 ? this.machines.values() : ids.map((id) => this.machine(id))) {
      if (!machine.isUp) continue
      for (;;) {
        this.inFlight.push(...machine.work())
        if (machine.isFlushed) break
        this.inFlight.push(...machine.flush())
      }
    }
  }

  /** Delivers messages until none is left. */
  settle(): void {
    this.work()
    while (this.inFlight.length > 0) {
      const messages = this.inFlight
      this.inFlight = []
      for (const message of messages) this.deliver(message)
      this.work()
    }
  }

  deliver(message: Message): void {
    const machine = this.machines.get(message.to)
    if (machine?.isUp === true && !this.isLost(message)) machine.raft.step(message)
  }

  tick(id: string, times = 1): void {
    for (let left = times; left > 0; left -= 1) this.machine(id).raft.tick()
  }

  /** Makes a member the leader, in whatever term it needs. */
  elect(id: string): Machine {
    this.machine(id).raft.campaign()
    this.settle()
    return this.machine(id)
  }

  /** Partitions these members from the others, in both directions. */
  isolate(...ids: readonly string[]): void {
    this.isLost = ({ from, to }) => ids.includes(from) !== ids.includes(to)
  }

  heal(): void {
    this.isLost = () => false
  }
}
