/** Keepers are the machines that may lead. The store has the cluster's key only encrypted to them, and to itself. */
import { assert } from '@cluster/prelude'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Keeper, SecretKeyRecord } from '../registry/secret-codecs.ts'
import type { SecretKeyEntry, SecretStore } from '../registry/secret-store.ts'
import type { Vault } from './vault.ts'

type Keeping = { readonly store: SecretStore; readonly vault: Vault }

/** The IDs of the machines that are up, may lead, and still have the machine key to which the record is encrypted. */
export const livingKeepers = (
  { keepers }: Pick<SecretKeyRecord, 'keepers'>,
  { machines }: Pick<ClusterView, 'machines'>,
) =>
  keepers
    .filter(({ machine, recipient }) => {
      const listed = machines.get(machine)
      return listed?.recipient === recipient && !listed.engineDisabled
    })
    .map(({ machine }) => machine)

/** Makes this machine a keeper, unless it is one. */
export async function registerKeeper({ store, vault: { self } }: Keeping, signal?: AbortSignal): Promise<void> {
  if ((await store.keeper(self.machine).get(signal)) === self.recipient) return
  await store.keeper(self.machine).put(self.recipient)
  await store.announceChange()
}

/**
 * Call it before the key is replaced: a machine that is down may have been stolen or discarded, so its machine key must not
 * open the new key. One that returns registers again.
 */
export async function removeAbsentKeepers(
  { store, vault: { self } }: Keeping,
  view: Pick<ClusterView, 'machines'>,
  signal?: AbortSignal,
): Promise<void> {
  const keepers = await store.readKeepers(signal)
  const present = new Set([self.machine, ...livingKeepers({ keepers }, view)])
  for (const { machine } of keepers) if (!present.has(machine)) await store.keeper(machine).delete()
}

const isSame = (one: readonly Keeper[], other: readonly Keeper[]): boolean =>
  one.length === other.length &&
  one.every(({ machine, recipient }, at) => other[at]?.machine === machine && other[at].recipient === recipient)

/**
 * Makes the record hold these identities, newest first, for the machines that are registered as keepers now.
 *
 * @returns `conflict` if the record is no longer `before`
 */
export async function sealKey(
  { store, vault: { cipher } }: Keeping,
  before: SecretKeyEntry | undefined,
  identities: readonly string[],
  signal?: AbortSignal,
): Promise<'written' | 'unchanged' | 'conflict'> {
  const found = await Promise.all(identities.map(cipher.recipientOf))
  const [newest, ...earlier] = found.filter((recipient) => recipient !== undefined)
  assert(newest !== undefined && !found.includes(undefined), 'the key consists of valid identities')
  const recipients = [newest, ...earlier] as const
  const keepers = await store.readKeepers(signal)
  if (before?.recipients.join() === recipients.join() && isSame(before.keepers, keepers)) return 'unchanged'
  const plain = new TextEncoder().encode(`${identities.join('\n')}\n`)
  const sealed = await cipher.encrypt(plain, [newest, ...keepers.map(({ recipient }) => recipient)])
  if (!(await store.swapKey(before, { recipients, keepers, sealed }))) return 'conflict'
  // The caller must get to print a new key. The loops also look by themselves.
  await store.announceChange().catch(() => undefined)
  return 'written'
}

/** The identities with `identity` as the newest. A key that has been in use before never becomes the newest again. */
export const withNewestKey = (identities: readonly string[], identity: string | undefined): readonly string[] =>
  identity === undefined || identities.includes(identity) ? identities : [identity, ...identities]
