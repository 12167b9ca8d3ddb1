/**
 * Wraps an application's state machine, and keeps the member list beside it. The first byte of each command says which
 * of the two it is for, and the first part of each snapshot is the list. Format: docs/formats/entry.md.
 */
import { assert, isPromiseLike } from '@cluster/prelude'
import { ReplicaError } from './errors.ts'
import type { InitialMember } from './founding.ts'
import type { MembershipStore } from './member-changes.ts'
import type { StateMachine, ZeroCopyCommandCodec } from './state-machine.ts'

/** Encodes commands as bytes. Every member, including the command's proposer, applies the result of `decode`. */
export type Codec<Command> = {
  /** Serializes a command, on the member that proposes it. */
  readonly encode: (command: Command) => Uint8Array
  /** The inverse of `encode`. It must give the same command on every member, also for entries of older versions. */
  readonly decode: (bytes: Uint8Array) => Command
}

/** A member of the cluster, as the replicated member list records it. */
export type Member = {
  readonly id: string
  /** The member's peer URL. */
  readonly url: string
  /** False for a member that was added to the cluster but has never run. */
  readonly hasStarted: boolean
}

export const commandEnvelopeKind = {
  /** A command for the application's state machine. */
  command: 1,
  /** A member announces that it has started. The content is its `Member` as JSON. */
  started: 2,
} as const

export type CommandEnvelope = { readonly kind: number; readonly content: Uint8Array }

/** The result of applying a wrapped command. Undefined if it updated the member list, not the application's state. */
export type CommandEnvelopeResult<Outcome> = { readonly outcome: Outcome } | undefined

export type StateMachineWithMembers<Outcome> = ReturnType<typeof wrapWithMemberList<unknown, Outcome>>

const utf8 = { encode: new TextEncoder(), decode: new TextDecoder() }

export const jsonCodec = {
  encode: (value: unknown): Uint8Array => {
    const text: string | undefined = JSON.stringify(value)
    // `undefined` and functions have no JSON form; such a command would crash every member that decodes it.
    if (text === undefined) throw new TypeError(`JSON has no ${typeof value}`)
    return utf8.encode.encode(text)
  },
  decode: <Value>(bytes: Uint8Array): Value => JSON.parse(utf8.decode.decode(bytes)),
}

export const commandEnvelopeCodec: ZeroCopyCommandCodec<CommandEnvelope> = {
  encodedSizeMax: ({ content }) => 1 + content.length,
  heldBytesOf: ({ content }) => content.length,
  encode: ({ kind, content }, bytes, offset) => {
    bytes[offset] = kind
    bytes.set(content, offset + 1)
    return offset + 1 + content.length
  },
  decode: (bytes) => {
    const kind = Object.values(commandEnvelopeKind).find((known) => known === bytes[0])
    if (kind === undefined) throw new Error(`it is of kind ${bytes[0]}`)
    return { kind, content: bytes.slice(1) }
  },
}

/** The rest of an asynchronous `apply` would run between other commands, in an order that differs between members. */
function refusePromise<Outcome>(outcome: Outcome): Outcome {
  if (!isPromiseLike(outcome)) return outcome
  throw new ReplicaError('replica/invalid-argument', 'options.machine.apply has returned a promise', {
    hint: 'make apply synchronous, and do asynchronous work before propose or after it',
  })
}

type Listed = { readonly members: readonly Member[]; readonly removed: readonly string[] }

export function wrapWithMemberList<Command, Outcome>(inner: StateMachine<Command, Outcome>, codec: Codec<Command>) {
  let listed: Listed = { members: [], removed: [] }
  const allBut = (id: string): readonly Member[] => listed.members.filter((member) => member.id !== id)
  const put = (member: Member): void => {
    if (listed.removed.includes(member.id)) return
    listed = { ...listed, members: [...allBut(member.id), member].sort((left, right) => (left.id < right.id ? -1 : 1)) }
  }
  const add = ({ id, peerUrls: [url = ''] }: InitialMember): void => {
    if (!listed.members.some((member) => member.id === id)) put({ id, url, hasStarted: false })
  }
  const update = ({ id, peerUrls: [url = ''] }: InitialMember): void => {
    const member = listed.members.find((one) => one.id === id)
    if (member !== undefined) put({ ...member, url })
  }
  const remove = (id: string): void => {
    listed = { members: allBut(id), removed: [...listed.removed, id] }
  }

  const membership: MembershipStore = {
    found: (founders) => founders.forEach(add),
    change: (change) => {
      if (change.kind === 'add') add(change)
      else if (change.kind === 'update') update(change)
      else if (change.kind === 'remove') remove(change.id)
      else if (change.kind === 'force') {
        change.dropped.forEach(remove)
        listed = { ...listed, removed: listed.removed.filter((id) => id !== change.id) }
      }
    },
    read: () => ({
      members: listed.members.map(({ id, url, hasStarted }) => ({ id, peerUrls: [url], name: hasStarted ? id : '' })),
      removed: listed.removed,
      rendered: JSON.stringify(listed.members),
    }),
  }

  const { deadlines } = inner
  const machine: StateMachine<CommandEnvelope, CommandEnvelopeResult<Outcome>> = {
    apply: ({ kind, content }, at) => {
      if (kind === commandEnvelopeKind.command)
        return { outcome: refusePromise(inner.apply(codec.decode(content), at)) }
      if (kind === commandEnvelopeKind.started) put(jsonCodec.decode(content))
      return undefined
    },
    *snapshot() {
      const parts = inner.snapshot()[Symbol.iterator]()
      try {
        // The state's first chunk is read before the member list is yielded, so that both reflect the same log index.
        let part = parts.next()
        yield jsonCodec.encode(listed)
        for (; part.done !== true; part = parts.next()) yield part.value
      } finally {
        parts.return?.()
      }
    },
    restore: async (parts) => {
      const rest = parts[Symbol.asyncIterator]()
      try {
        const first = await rest.next()
        assert(first.done !== true, 'a snapshot has a list of members')
        const restored = jsonCodec.decode<Listed>(first.value)
        await inner.restore({ [Symbol.asyncIterator]: () => rest })
        listed = restored
      } finally {
        await rest.return?.()
      }
    },
    takesRoom: ({ kind, content }) =>
      kind === commandEnvelopeKind.command && inner.takesRoom?.(codec.decode(content)) !== false,
    content: inner.content,
    deadlines: deadlines && {
      nextMs: () => deadlines.nextMs(),
      commandAt: (timeMs) => ({
        kind: commandEnvelopeKind.command,
        content: codec.encode(deadlines.commandAt(timeMs)),
      }),
    },
  }
  return { machine, membership, members: () => listed.members }
}
