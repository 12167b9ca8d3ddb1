/** Writes and deletes values. The index names a value before it is written and until it is deleted, so a crash leaves no orphan. */
import { assert } from '@cluster/prelude/internal'
import type { IndexedSecret, SecretVersion } from './secret-codecs.ts'
import type { SecretId, SecretStore } from './secret-store.ts'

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

/** Stores a value as the secret's next version, at least `version`, and makes it the current one. Returns that version. */
export async function addVersion(
  store: SecretStore,
  { application, name, version: versionMin }: SecretId,
  sealed: string,
  facts: Omit<SecretVersion, 'version' | 'isPending'>,
): Promise<number> {
  const reserved = await store.changeIndex(application, (secrets) =>
    withSecret(secrets, name, ({ lastVersion, versions, current }) => {
      const next = Math.max(lastVersion + 1, versionMin)
      return { name, current, lastVersion: next, versions: [...versions, { ...facts, version: next, isPending: true }] }
    }),
  )
  const version = reserved.find((each) => each.name === name)?.lastVersion
  assert(version !== undefined, 'the index has the secret')
  await store.writeValue({ application, name, version }, sealed)
  await store.changeIndex(application, (secrets) =>
    withSecret(secrets, name, (secret) => ({
      ...secret,
      // Of two values that are set at once, the higher version wins.
      current: Math.max(secret.current ?? 0, version),
      versions: [...secret.versions.filter((each) => each.version !== version), { ...facts, version }],
    })),
  )
  return version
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
