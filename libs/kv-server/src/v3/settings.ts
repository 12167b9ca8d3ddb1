/** The settings of the v3 API. This file loads no protobuf code, so a server can import it at its start. */
import type { AutoCompaction } from './auto-compaction.ts'

/** What a JSON Web Token says. `revision` is that of the users and roles when it was issued. */
export type JwtClaims = {
  readonly name: string
  readonly revision: number
  /** It is valid from `startMs` until `endMs`, in Unix time. */
  readonly startMs: number
  readonly endMs: number
}

/** Signs and verifies JSON Web Tokens. */
export type JwtCodec = {
  /** The lifetime of a new token. */
  readonly ttlMs: number
  /** Undefined on a member that has only the public key. */
  readonly sign: ((claims: Omit<JwtClaims, 'startMs'>) => Promise<string>) | undefined
  /** Undefined unless the signature is right. It does not check the times. Never rejects. */
  readonly verify: (token: string) => Promise<JwtClaims | undefined>
}

/** The limits and intervals of the v3 API. The defaults are etcd's. */
export type V3Options = {
  /** The size limit of a write request. Default 1.5 MiB. */
  readonly requestBytesMax?: number | undefined
  /** The limit for the operations of a transaction. Default 128. */
  readonly txnOperationsMax?: number | undefined
  /** The memory for the keys of both APIs and their history, above which writes are refused. Default 2 GiB. */
  readonly quotaBytes?: number | undefined
  /** How often an idle watcher with `progress_notify` is told the revision. Default 10 minutes. */
  readonly progressNotifyMs?: number | undefined
  /** An auth token expires when it has not been used for this long. Default 5 minutes. */
  readonly tokenTtlMs?: number | undefined
  /** Makes auth tokens JSON Web Tokens. By default they have etcd's simple form, signed with a key of the cluster. */
  readonly jwt?: JwtCodec | undefined
  /** `extensive` records the duration of every call, and `basic`, the default, that of one call in 16. */
  readonly metrics?: 'basic' | 'extensive' | undefined
  /** Default: the history is kept until a client compacts it. */
  readonly autoCompaction?: AutoCompaction | undefined
}

/** What the handlers need of `V3Options`, with the defaults filled in. */
export type V3Settings = {
  readonly requestBytesMax: number
  /** The size at which watch responses are fragmented. Default: `messageBytesMaxOf`. Simulations make it small. */
  readonly fragmentBytesMax?: number
  readonly progressNotifyMs: number
  readonly tokenTtlMs: number
  readonly jwt?: JwtCodec | undefined
  readonly metrics?: V3Options['metrics']
}

export const v3SettingsOf = ({
  requestBytesMax = 1_572_864,
  progressNotifyMs = 600_000,
  tokenTtlMs = 300_000,
  jwt,
  metrics,
}: V3Options = {}): V3Settings => ({
  requestBytesMax,
  progressNotifyMs,
  tokenTtlMs,
  jwt,
  metrics,
})

export const defaultV3Settings: V3Settings = v3SettingsOf()

/** The size limit of any message from a client, and the size at which watch responses are fragmented. */
export const messageBytesMaxOf = ({ requestBytesMax }: V3Settings): number => requestBytesMax + 512 * 1024
