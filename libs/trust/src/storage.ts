/** The interfaces through which keys and certificates are stored. `files.ts` implements them on disk. */

/** A flat directory. `create` throws `pki/exists`, and `read` throws `pki/not-found`. A `secret` is readable only by its owner. */
export type StorageDirectory = {
  readonly list: () => Promise<readonly string[]>
  readonly read: (name: string, privacy?: 'secret') => Promise<string>
  readonly create: (name: string, text: string, privacy?: 'secret') => Promise<void>
  readonly overwrite: (name: string, text: string) => Promise<void>
  readonly remove: (...names: readonly string[]) => Promise<unknown>
}

/** All state of the cluster CA. It is kept nowhere else, so a daemon and a command can use it at the same time. */
export type AuthorityStorage = {
  /**
   * `ca.crt` and `ca.key` are the first CA. Each rotation adds the next (`ca-2.crt`, `ca-2.key`) and removes the previous one.
   * `ca-2.signs` marks that the next CA issues the certificates. `awaited` lists the machines that a rotation waits for.
   */
  readonly root: StorageDirectory
  /** `SERIAL.crt` for each machine certificate. */
  readonly issued: StorageDirectory
  /** `KEYID.crt` for each revoked key. */
  readonly revoked: StorageDirectory
}

/** The public credentials of a machine as PEM text. */
export type MachineCredentials = {
  /** The machine's certificate, followed by its CA. */
  readonly certificate: string
  /** The trusted CAs: two during a rotation, otherwise one. */
  readonly authorities: string
  /** One CRL per CA. */
  readonly revoked: string
}

/** Stores the credentials of one machine. Each write must be atomic, because listeners reload them at any time. */
export type MachineCredentialStorage = {
  readonly read: (part: keyof MachineCredentials) => Promise<string>
  readonly write: (part: keyof MachineCredentials, pem: string) => Promise<void>
}
