/**
 * The checker of a simulated state machine. A reference instance applies each committed command once and is never
 * restored. Every member must have its outcome and its state after every command.
 */
import { inspect, isDeepStrictEqual } from 'node:util'
import { describeError, isPromiseLike } from '@cluster/prelude'
import type { Codec, StateMachine } from '@cluster/replica'
import type { Finding } from './simulation-error.ts'

export type ReferenceOptions<Command, Outcome, Machine> = {
  readonly createMachine: () => Machine & StateMachine<Command, Outcome>
  readonly codec: Codec<Command>
  readonly check: ((machine: Machine) => void) | undefined
  readonly stateOf: ((machine: Machine) => unknown) | undefined
  readonly say: (line: string) => void
  readonly fail: (finding: Finding) => void
}

/** Formats a value for one line of a message. */
export const show = (value: unknown): string =>
  inspect(value instanceof Uint8Array ? Buffer.from(value).toString() : value, {
    breakLength: Number.POSITIVE_INFINITY,
    depth: 4,
    maxStringLength: 300,
    maxArrayLength: 20,
  })

export function createReference<Command, Outcome, Machine>(options: ReferenceOptions<Command, Outcome, Machine>) {
  const { createMachine, codec, check, stateOf, say, fail } = options
  const reference = createMachine()
  const expected = new Map<number, { readonly outcome: unknown; readonly state: unknown }>()

  // Copied, because a state machine may go on to change what it has returned.
  const copyState = (machine: typeof reference): unknown =>
    stateOf === undefined
      ? Buffer.concat(Array.from(machine.content?.parts() ?? machine.snapshot(), (part) => Buffer.from(part)))
      : structuredClone(stateOf(machine))

  const failure = (what: string, hint: string, cause: unknown): unknown => {
    fail({ message: `${what}: ${describeError(cause)[0]}`, hint, cause })
    return cause
  }
  const guarded = <Result>(what: string, hint: string, run: () => Result): Result => {
    try {
      return run()
    } catch (cause) {
      throw failure(what, hint, cause)
    }
  }

  const runCheck = (entry: string): void => {
    const answer: unknown = guarded(`check threw after ${entry}`, 'the transcript has the earlier commands', () =>
      check?.(reference),
    )
    const hint = 'make check synchronous, and throw if the invariant does not hold'
    if (answer === false) fail({ message: `check returned false after ${entry}`, hint })
    if (!isPromiseLike(answer)) return
    // The finding reports the mistake. An unhandled rejection would end the process first.
    answer.then(undefined, () => undefined)
    fail({ message: `check returned a promise after ${entry}`, hint })
  }

  /** A new instance for one process of a member, and its checked form, which takes encoded commands. */
  function createInstance(member: string) {
    const machine = createMachine()
    const { deadlines } = machine
    let wasRestored = false
    let restoring: Promise<unknown> | undefined

    const differs = (what: 'outcome' | 'state', entry: string, found: unknown, wanted: unknown): void => {
      const [since, hint] = wasRestored
        ? [' after it restored a snapshot', 'snapshot and restore must carry the whole state, as it was at the call']
        : ['', 'apply may use only the state and its arguments, and instances may share no state']
      const order = what === 'state' && stateOf === undefined ? '; if only the order differs, pass stateOf' : ''
      const message = `${member} has another ${what}${since}, at ${entry}: ${show(found)}, expected ${show(wanted)}`
      fail({ message, hint: hint + order })
    }

    const checked: StateMachine<Uint8Array, Outcome> = {
      apply(bytes, at) {
        const decode = (): Command => codec.decode(bytes.slice())
        const entry = (): string => `entry ${at.index}, ${show(decode())}`
        const step = (target: typeof reference) => {
          const command = guarded('decode threw', 'the codec must decode all that it encodes', decode)
          const outcome = guarded(`apply threw at ${entry()}`, 'to refuse a command, return an outcome', () =>
            target.apply(command, at),
          )
          const copy = guarded('the state or the outcome cannot be copied', 'use plain data for both', () => ({
            outcome: structuredClone(outcome),
            state: copyState(target),
          }))
          return { outcome, copy }
        }
        let wanted = expected.get(at.index)
        if (wanted === undefined) {
          wanted = step(reference).copy
          expected.set(at.index, wanted)
          say(`${entry()} gives ${show(wanted.outcome)}`)
          runCheck(entry())
        }
        const { outcome, copy } = step(machine)
        for (const what of ['outcome', 'state'] as const)
          if (!isDeepStrictEqual(copy[what], wanted[what])) differs(what, entry(), copy[what], wanted[what])
        return outcome
      },
      snapshot: () => machine.snapshot(),
      async restore(stored) {
        // Reading takes virtual time, which stands still while the user's restore runs.
        const parts: Uint8Array[] = []
        for await (const part of stored) parts.push(new Uint8Array(part))
        wasRestored = true
        say(`${member} restores a snapshot`)
        const done = (async () => machine.restore(iterate(parts)))().catch((cause: unknown) => {
          throw failure(`restore threw on ${member}`, 'restore must read all that snapshot gives', cause)
        })
        restoring = done.catch(() => undefined)
        await done
      },
      deadlines: deadlines && {
        nextMs: () => deadlines.nextMs(),
        commandAt: (timeMs) => codec.encode(deadlines.commandAt(timeMs)).slice(),
      },
    }
    /** The restore that has begun since the last call, if any. */
    const takeRestoring = (): Promise<unknown> | undefined => {
      const taken = restoring
      restoring = undefined
      return taken
    }
    return { machine, checked, takeRestoring }
  }

  return { machine: reference, createInstance }
}

async function* iterate(parts: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* parts
}
