/** Codecs for the keys of secrets. None of them is in fleet. docs/secrets.md describes the layout. */

import * as v from 'valibot'
import { jsonCodec } from './application-codecs.ts'

/** The cluster's key. One compare-and-set changes the key and all its copies, so a crash cannot separate them. */
export type SecretKeyRecord = {
  /** The age recipients of the key and of the keys before it, newest first. Values are encrypted to the first. */
  readonly recipients: readonly [string, ...string[]]
  /** The machines to which `sealed` is encrypted. */
  readonly keepers: readonly Keeper[]
  /** An armored age file with the identities of `recipients`, one on each line. The newest of them opens it too. */
  readonly sealed: string
}

/** A machine that may hold the cluster's key, with the recipient of its machine key. */
export type Keeper = { readonly machine: string; readonly recipient: string }

/** One stored value. Only `recipient` ever changes. */
export type SecretVersion = {
  readonly version: number
  /** Milliseconds since 1970. */
  readonly atMs: number
  readonly user: string
  /** `--only`: `KEY=VALUE` pairs, sorted, that a machine must have in its API-set metadata. Empty: any machine. */
  readonly only: readonly string[]
  /** The key that the value is encrypted to. */
  readonly recipient: string
  /** The value is being written. */
  readonly isPending?: true | undefined
}

export type IndexedSecret = {
  readonly name: string
  /** The highest version that was ever given out. It outlives the values, so that a `SecretSet=` never changes its meaning. */
  readonly lastVersion: number
  /** The version that was set last; absent after a removal. A rollback may override it: see `secrets/versions.ts`. */
  readonly current?: number | undefined
  readonly versions: readonly SecretVersion[]
}

/** The secrets of one application, without their values. */
export type SecretIndex = { readonly secrets: readonly IndexedSecret[] }

/** The values of one `SecretSet=`, each as an armored age file for the machine key `recipient`. */
export type Grant = {
  readonly recipient: string
  /** The application of the values. Absent in a refusal. */
  readonly application?: string | undefined
  readonly values: readonly { readonly name: string; readonly sealed: string }[]
  /** Instead of values. */
  readonly refusal?: GrantRefusal | undefined
}

/** Why the leader cannot grant a set, and the remedy. The agent reports it as the reason of the units that wait. */
export type GrantRefusal = { readonly text: string; readonly hint: string }

const recipient = v.pipe(v.string(), v.regex(/^age1[a-z\d]{58}$/))
const version = v.pipe(v.number(), v.safeInteger(), v.minValue(1))

/** Each keeper adds 250 characters to the key's record, and a grant has several values of 64 KiB. */
const largeValueLengthMax = 1024 * 1024

function largeJsonCodec<Value>(schema: v.GenericSchema<unknown, Value>) {
  const { encode, decode } = jsonCodec(schema)
  return { encode, decode: (text: string) => decode(text, largeValueLengthMax) }
}

export const secretKey = largeJsonCodec<SecretKeyRecord>(
  v.object({
    recipients: v.tupleWithRest([recipient], recipient),
    keepers: v.array(v.object({ machine: v.string(), recipient })),
    sealed: v.string(),
  }),
)

export const secretIndex = largeJsonCodec<SecretIndex>(
  v.object({
    secrets: v.array(
      v.object({
        name: v.string(),
        lastVersion: version,
        current: v.optional(version),
        versions: v.array(
          v.object({
            version,
            atMs: v.number(),
            user: v.string(),
            only: v.array(v.string()),
            recipient,
            isPending: v.optional(v.literal(true)),
          }),
        ),
      }),
    ),
  }),
)

export const grant = largeJsonCodec<Grant>(
  v.object({
    recipient,
    application: v.optional(v.string()),
    values: v.array(v.object({ name: v.string(), sealed: v.string() })),
    refusal: v.optional(v.object({ text: v.string(), hint: v.string() })),
  }),
)
