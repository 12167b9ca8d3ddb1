/** Opens the cluster's key, and with it the values of secrets. It works only on a keeper. */
import { err, ok, type Result } from '@cluster/prelude'
import type { Keeper, SecretKeyRecord } from '../registry/secret-codecs.ts'
import type { SecretId, SecretStore } from '../registry/secret-store.ts'
import type { AgePort } from './age-port.ts'

/** Why the value of a secret cannot be had. */
export type SecretProblem =
  /** The store has no such version. */
  | 'missing'
  /** This machine cannot open the cluster's key: it has yet to be handed over, or needs `secret recover`. */
  | 'no-key'
  /** The cluster's key does not open the value: it must be set again. */
  | 'unreadable'

export type OpenedSecret = {
  readonly value: Uint8Array
  /** See `SecretVersion.only`. */
  readonly only: readonly string[]
}

export type VaultOptions = AgePort & {
  readonly machine: string
  readonly store: SecretStore
  /** The identities that open the cluster's backups, newest first. Empty unless this is a member of a cluster with a CA. */
  readonly readBackupKeys: () => Promise<readonly string[]>
}

export type Vault = ReturnType<typeof createVault>

/** The age identities in a text, such as a key file with comments. */
export const parseIdentities = (text: string): readonly string[] => text.match(/AGE-SECRET-KEY-1[0-9A-Z]+/g) ?? []

export function createVault({ cipher, machineKey, machine, store, readBackupKeys }: VaultOptions) {
  let opened: { readonly recipients: string; readonly identities: readonly string[] } | undefined

  /** The identities in the record, newest first, if one of `keys` opens it. */
  async function unseal(record: SecretKeyRecord, keys: readonly string[]): Promise<readonly string[] | undefined> {
    const plain = keys.length === 0 ? undefined : await cipher.decrypt(record.sealed, keys)
    return plain && parseIdentities(new TextDecoder().decode(plain))
  }

  /** Opens the record with this machine's key or, as after a restore on new machines, with the key of the backups. */
  async function openKey(record: SecretKeyRecord): Promise<readonly string[] | undefined> {
    const recipients = record.recipients.join()
    if (opened?.recipients === recipients) return opened.identities
    const own = record.keepers.some(({ recipient }) => recipient === machineKey.recipient) ? [machineKey.identity] : []
    const identities = (await unseal(record, own)) ?? (await unseal(record, await readBackupKeys()))
    if (identities !== undefined) opened = { recipients, identities }
    return identities
  }

  const self: Keeper = { machine, recipient: machineKey.recipient }
  return {
    cipher,
    /** This machine as a keeper. */
    self,
    readBackupKeys,
    unseal,
    openKey,
    /** The value of a version, and its `--only`. @throws KvError, FleetError `fleet/unreadable-secrets` */
    async openSecret(id: SecretId, signal?: AbortSignal): Promise<Result<OpenedSecret, SecretProblem>> {
      const secret = (await store.readIndex(id.application, signal)).find(({ name }) => name === id.name)
      const version = secret?.versions.find((each) => each.version === id.version)
      const entry = version && (await store.readValue(id, signal))
      if (version === undefined || entry === undefined) return err('missing')
      // The key is read after the value, so that it is never older than the key that the value is encrypted to.
      const record = await store.readKey(signal)
      const identities = record && (await openKey(record))
      if (identities === undefined) return err('no-key')
      const value = await cipher.decrypt(entry.value, identities)
      return value === undefined ? err('unreadable') : ok({ value, only: version.only })
    },
  }
}
