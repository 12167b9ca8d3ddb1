/** One run of a user's state machine: clients and faults, then recovery, then a restart of all members. */
import { describeError, argumentRules as is, type Random, seededRandom } from '@cluster/prelude'
import type { Codec, ProposalFailure, StateMachine } from '@cluster/replica'
import { commandEnvelopeKind, jsonCodec } from '@cluster/replica/internal'
import { booleanRule, checkArgument } from '../errors.ts'
import { SimulationEnvironment } from '../sim/world.ts'
import { createMember } from './member.ts'
import { createReference, show } from './reference.ts'
import { type Finding, ReplicaSimulationError } from './simulation-error.ts'

/** `crash`: power cuts. `pause`: as by SIGSTOP. `partition`: also one-way. `lossy-network`: loss and duplicates. */
export type ReplicaFault = 'crash' | 'pause' | 'partition' | 'lossy-network'

const allFaults: readonly ReplicaFault[] = ['crash', 'pause', 'partition', 'lossy-network']

/** The options of {@link simulateReplica}. The functions must use no clock and no other randomness than `random`. */
export type ReplicaSimulationOptions<Command, Outcome, Machine> = {
  /** An integer. It chooses the rates of the faults and every event. */
  readonly seed: number
  /** Returns a new, empty state machine. Called for each start of each member. */
  readonly createMachine: () => Machine & StateMachine<Command, Outcome>
  /** A client's next command, at most 60 KiB when encoded. `machine` is that of the member that it asks; do not change it. */
  readonly nextCommand: (client: {
    readonly random: Random
    readonly machine: NoInfer<Machine>
    /** Counts the commands from 0. */
    readonly number: number
  }) => NoInfer<Command>
  /** Your invariant, called after each command. Throw if it does not hold. */
  readonly check?: ((machine: NoInfer<Machine>) => void) | undefined
  /** Plain data by which states are compared. Default: the bytes of `content`, or else of `snapshot`. */
  readonly stateOf?: ((machine: NoInfer<Machine>) => unknown) | undefined
  /** Default: JSON. */
  readonly codec?: Codec<NoInfer<Command>> | undefined
  /** The number of members, 1 to 9. Default 3. */
  readonly members?: number | undefined
  /** The virtual time with clients and faults. Default 20,000. Clients send about 20 commands a second. */
  readonly durationMs?: number | undefined
  /** Default: all. */
  readonly faults?: readonly ReplicaFault[] | undefined
  /** Clients send a command again if it failed or its member crashed, so it may be applied twice. Default: false. */
  readonly retries?: boolean | undefined
}

/** One call of `propose`, with its virtual times. A failed command may still have been applied. */
export type SimulatedProposal<Command, Outcome> = {
  readonly member: string
  readonly command: Command
  readonly startMs: number
  readonly endMs: number
} & (
  | { readonly kind: 'applied'; readonly outcome: Outcome }
  | { readonly kind: 'failed'; readonly failure: ProposalFailure }
)

/** The result of a run in which all checks have passed. */
export type ReplicaSimulation<Command, Outcome, Machine> = {
  /** The state after the last command. */
  readonly machine: Machine
  /** All proposals, in the order in which they ended. */
  readonly history: readonly SimulatedProposal<Command, Outcome>[]
  /** Faults and commands, one line each, with the virtual time in seconds. */
  readonly transcript: readonly string[]
}

const recoveryMsMax = 60_000

/**
 * Runs the state machine on real replicas, in virtual time. After every command on every member, outcome and state must
 * equal those of an instance that never failed. This finds an `apply` that is not deterministic, and a snapshot that is
 * incomplete or not taken at one moment. At the end all members restart, and must catch up.
 *
 * @throws ReplicaSimulationError if a check fails or the state machine throws; TestingError `testing/invalid-argument`
 */
export async function simulateReplica<Command, Outcome, Machine>(
  options: ReplicaSimulationOptions<Command, Outcome, Machine>,
): Promise<ReplicaSimulation<Command, Outcome, Machine>> {
  checkArgument.options('options', options, {
    seed: { expected: 'a whole number', test: Number.isSafeInteger },
    createMachine: is.function,
    nextCommand: is.function,
    check: is.optional(is.function),
    stateOf: is.optional(is.function),
    codec: is.optional(is.having('an object with encode and decode', 'encode', 'decode')),
    members: is.optional(is.integer(1, 9)),
    durationMs: is.optional(is.integer(1)),
    faults: is.optional(is.arrayOf(is.oneOf(allFaults))),
    retries: is.optional(booleanRule),
  })
  const { seed, createMachine, nextCommand, check, stateOf, ...rest } = options
  const { members: count = 3, durationMs = 20_000, faults = allFaults, retries, codec: given } = rest
  const codec: Codec<Command> = given ?? jsonCodec

  const world = new SimulationEnvironment(seed, {
    snapshotEvery: 5 + (Math.abs(seed) % 30),
    replayed: 0,
    ...(faults.includes('lossy-network') ? {} : { lost: 0, repeated: 0 }),
  })
  const { timeline, transcript } = world
  let finding: Finding | undefined
  const fail = (found: Finding): void => {
    finding ??= found
  }
  const reference = createReference({ createMachine, codec, check, stateOf, say: (line) => world.say(line), fail })
  const ids = Array.from({ length: count }, (_, at) => `m${at + 1}`)
  const network = new Map<string, (frame: Uint8Array) => void>()
  const members = ids.map((id) =>
    createMember({
      id,
      ids,
      world,
      network,
      createInstance: () => reference.createInstance(id),
      onFatal: (cause) =>
        fail({ message: `${id} has failed: ${describeError(cause)[0]}`, hint: 'see the cause', cause }),
    }),
  )
  type Member = (typeof members)[number]

  const history: SimulatedProposal<Command, Outcome>[] = []
  /** The proposals that wait, each with the function that fails it. */
  const pending = new Map<() => void, Member>()
  const toRetry: Command[] = []
  // Its own stream, so that a change of `nextCommand` does not move the faults.
  const random = seededRandom(seed + 0x5eed)
  let number = 0

  const propose = (member: Member): void => {
    const [replica, instance] = [member.replica(), member.instance()]
    if (replica === undefined || instance === undefined) return
    const [command = nextCommand({ random, machine: instance.machine, number: number++ })] = toRetry.splice(0, 1)
    const call = { member: member.id, command, startMs: timeline.nowMs }
    const failed = (failure: ProposalFailure = 'stopped'): void => {
      pending.delete(failed)
      world.say(`${member.id} does not confirm ${show(command)}: ${failure}`)
      history.push({ ...call, endMs: timeline.nowMs, kind: 'failed', failure })
      if (failure === 'too-large') fail({ message: 'a command is too large', hint: 'simulate commands up to 60 KiB' })
      if (retries === true) toRetry.push(command)
    }
    pending.set(failed, member)
    replica.propose(
      { kind: commandEnvelopeKind.command, content: new Uint8Array(codec.encode(command)) },
      (settled) => {
        if (!pending.has(failed)) return
        if (settled.kind === 'failed') return failed(settled.failure)
        pending.delete(failed)
        const outcome = settled.outcome && structuredClone(settled.outcome)
        if (outcome !== undefined) history.push({ ...call, endMs: timeline.nowMs, kind: 'applied', ...outcome })
      },
    )
  }

  const crash = (member: Member): void => {
    member.losePower()
    for (const [failed, asked] of pending) if (asked === member) failed()
    timeline.after(world.downMs(), member.start)
  }

  const runUntil = async (endMs: number, isDone = (): boolean => false): Promise<void> => {
    while (finding === undefined && !isDone()) {
      const run = timeline.next(endMs)
      if (run === undefined) break
      run()
      await drainMicrotasks()
      // Virtual time stands still during a restore, which may wait for real work such as decompression.
      for (const member of members) {
        const restoring = member.instance()?.takeRestoring()
        if (restoring !== undefined) await restoring.then(drainMicrotasks)
      }
    }
    if (finding !== undefined) throw new ReplicaSimulationError(seed, transcript, finding)
  }

  const recover = async (): Promise<void> => {
    const hasCaughtUp = (): boolean => {
      const applied = new Set(members.map((member) => member.replica()?.appliedIndex))
      return pending.size === 0 && applied.size === 1 && !applied.has(undefined)
    }
    await runUntil(timeline.nowMs + recoveryMsMax, hasCaughtUp)
    if (hasCaughtUp()) return
    const message = `the members have not caught up ${recoveryMsMax / 1000} s after the last fault`
    throw new ReplicaSimulationError(seed, transcript, { message, hint: 'read the transcript' })
  }

  try {
    for (const member of members) member.start()
    // Faults begin once the cluster serves, so that every run has commands.
    world.suspendFaults()
    await recover()
    world.resumeFaults()
    const meanMs = (): number => 2000 + 6000 * world.random.next()
    world.repeat(50, () => propose(world.pick(members)))
    if (faults.includes('crash')) world.inject(meanMs(), () => crash(world.pick(members)))
    if (faults.includes('pause')) world.inject(meanMs(), () => world.pick(members).pause(3000 * world.random.next()))
    if (faults.includes('partition')) world.inject(meanMs(), () => world.cut(ids))
    await runUntil(timeline.nowMs + durationMs)
    world.endFaultPhase()
    await recover()
    // Every member restores its latest snapshot. One more command compares what it has made of it.
    for (const member of members) crash(member)
    await recover()
    propose(world.pick(members))
    await recover()
  } finally {
    for (const member of members) member.losePower()
  }
  return { machine: reference.machine, history, transcript }
}

/** Lets all pending promises settle, without giving real timers a turn. */
const drainMicrotasks = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve))
