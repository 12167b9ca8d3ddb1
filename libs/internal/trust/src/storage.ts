/** The interface through which a machine's key and certificates are stored. `files.ts` implements it on disk. */
import * as v from 'valibot'
import { caRecordSchema } from './records.ts'

/** The public credentials of a machine as PEM text. */
export type MachineCredentials = {
  /** The machine's certificate, followed by its CA. */
  readonly certificate: string
  /** The trusted CAs: two during a rotation, otherwise one. */
  readonly authorities: string
  /** One CRL per CA. */
  readonly revoked: string
}

export const localAuthoritySchema = v.object({
  ca: caRecordSchema,
  /** Set from a restore until the restored store has been told that its former members are gone. */
  isRestored: v.optional(v.literal(true)),
  /** Set from an interim certificate until the member has reached the store again. */
  isInterim: v.optional(v.literal(true)),
})

/** A member's copy of the CA, which works without the store. Its keys are encrypted, as they are in the store. */
export type LocalAuthority = v.InferOutput<typeof localAuthoritySchema>

/** Stores the credentials of one machine. Each write must be atomic, because listeners reload them at any time. */
export type MachineCredentialStorage = {
  /** `key` is the machine's private key in PEM. */
  readonly read: (part: keyof MachineCredentials | 'key') => Promise<string>
  /** Where a part is kept, for the message of an error. */
  readonly pathOf?: ((part: keyof MachineCredentials | 'key') => string) | undefined
  /** Replaces one part of the credentials. */
  readonly write: (part: keyof MachineCredentials, pem: string) => Promise<void>
  /** Runs `work` while nobody else writes the credentials. A storage with a single writer does not need it. */
  readonly withLock?: (<Value>(work: () => Promise<Value>) => Promise<Value>) | undefined
  /** The fingerprints of every CA that has been written here, and of their predecessors, oldest first. */
  readonly readCaHistory?: (() => Promise<readonly string[]>) | undefined
  /** This member's copy of the CA; `undefined` if it has none. */
  readonly readAuthority: () => Promise<LocalAuthority | undefined>
  /** Replaces this member's copy of the CA. */
  readonly writeAuthority: (authority: LocalAuthority) => Promise<void>
}
