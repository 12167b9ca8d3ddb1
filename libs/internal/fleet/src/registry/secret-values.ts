/** Writes and deletes values. The index names a value before it is written and until it is deleted, so a crash leaves no orphan. */
import { assert } from '@cluster/prelude'
import type { IndexedSecret, SecretVersion } from './secret-codecs.ts'
import type { SecretStore } from './secret-store.ts'

/** The index with one secret changed, or added. */
export function withSecret(
  secrets: readonly IndexedSecret[],
  name: string,
  change: (secret: IndexedSecret) => IndexedSecret,
): readonly IndexedSecret[] {
  const before = secrets.find((each) => each.name === name) ?? { name, lastVersion: 0, versions: [] }
  const others = secrets.filter((each) => each !== before)
  return [...others, change(before)].sort((one, other) => (one.name < other.name ? -1 : 1))
}

/** An encrypted value. `version` is the lowest that it may get. */
export type SealedValue = Omit<SecretVersion, 'isPending'> & { readonly name: string; readonly sealed: string }

/**
 * Stores values of different secrets as their next versions, which stay pending. One write numbers them all, so of two
 * concurrent calls, one gets the higher version of every secret. Returns them with their versions.
 */
export async function stageVersions(
  store: SecretStore,
  application: string,
  values: readonly SealedValue[],
): Promise<readonly SealedValue[]> {
  const reserve = (secrets: readonly IndexedSecret[], { name, sealed: _, ...facts }: SealedValue) =>
    withSecret(secrets, name, ({ lastVersion, versions, current }) => {
      const next = Math.max(lastVersion + 1, facts.version)
      return { name, current, lastVersion: next, versions: [...versions, { ...facts, version: next, isPending: true }] }
    })
  const reserved = await store.changeIndex(application, (secrets) => values.reduce(reserve, secrets))
  const staged = values.map((value) => {
    const version = reserved.find(({ name }) => name === value.name)?.lastVersion
    assert(version !== undefined, 'the index has the secret')
    return { ...value, version }
  })
  for (const { name, version, sealed } of staged) await store.writeValue({ application, name, version }, sealed)
  return staged
}

/** Makes the results of `stageVersions` current, with one write. */
export async function activateVersions(
  store: SecretStore,
  application: string,
  staged: readonly SealedValue[],
): Promise<void> {
  const activate = (secrets: readonly IndexedSecret[], { name, sealed: _, ...facts }: SealedValue) =>
    withSecret(secrets, name, (secret) => ({
      ...secret,
      // Of two values that are set at once, the higher version wins.
      current: Math.max(secret.current ?? 0, facts.version),
      versions: [...secret.versions.filter(({ version }) => version !== facts.version), facts],
    }))
  await store.changeIndex(application, (secrets) => staged.reduce(activate, secrets))
}

/** Deletes these versions of an application's secrets. */
export async function deleteVersions(
  store: SecretStore,
  application: string,
  doomed: readonly { readonly name: string; readonly version: number }[],
): Promise<void> {
  if (doomed.length === 0) return
  for (const { name, version } of doomed) await store.deleteValue({ application, name, version })
  const isDoomed = (name: string, version: number | undefined) =>
    doomed.some((each) => each.name === name && each.version === version)
  await store.changeIndex(application, (secrets) =>
    secrets.map(({ name, lastVersion, current, versions }) => ({
      name,
      lastVersion,
      current: isDoomed(name, current) ? undefined : current,
      versions: versions.filter(({ version }) => !isDoomed(name, version)),
    })),
  )
  await store.announceChange()
}

/** Every version in an index, with the name of its secret. */
export const listVersions = (secrets: readonly IndexedSecret[]) =>
  secrets.flatMap(({ name, versions }) => versions.map((version) => ({ ...version, name })))

/** Deletes all values of an application that is destroyed. */
export async function deleteAllVersions(store: SecretStore, application: string): Promise<void> {
  const cleared = await store.changeIndex(application, (secrets) =>
    secrets.map((secret) => ({ ...secret, current: undefined })),
  )
  await deleteVersions(store, application, listVersions(cleared))
}
