/** Which version of each secret holds, and which are in use. Pure. */
import type { StoredApplication } from '@cluster/rollout'
import { activeRecords, revisionSecrets, secretsOfCause, wantedRevision } from '@cluster/rollout'
import { readFleetSettings } from '@cluster/unit-file/internal'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { IndexedSecret, SecretVersion } from '../registry/secret-codecs.ts'

/**
 * The version of each secret that a new revision gets, by name. It is the one that was set last, until a revision names
 * that one or a later one. From then on the wanted revision decides, so the one write that rolls an application back also discards the
 * value.
 */
export function effectiveVersions(
  secrets: readonly IndexedSecret[],
  stored: StoredApplication,
): ReadonlyMap<string, SecretVersion> {
  const wanted = stored.application?.state === 'destroying' ? [] : revisionSecrets(wantedRevision(stored))
  const committed = [...stored.revisions.values()].flatMap(revisionSecrets)
  return new Map(
    secrets.flatMap(({ name, current, versions }) => {
      const isNew =
        current !== undefined && !committed.some((each) => each.name === name && (each.version ?? 0) >= current)
      const bound = isNew ? undefined : wanted.find((each) => each.name === name)?.version
      const find = (number: number | undefined) => versions.find(({ version }) => version === number)
      const effective = find(bound) ?? find(current)
      return effective === undefined ? [] : [[name, effective] as const]
    }),
  )
}

/**
 * The versions for a rollback to revision `to`. The values that an unfinished `apply` has brought go back with its files.
 * Those of a finished one cannot, because the earlier values are deleted.
 */
export function versionsForRollback(
  secrets: readonly IndexedSecret[],
  stored: StoredApplication,
  to = 0,
): ReadonlyMap<string, SecretVersion> {
  const { revisions = [], good = 0 } = stored.application ?? {}
  const lastCauses = new Map(
    revisions
      .filter(({ number }) => number > Math.max(good, to))
      .flatMap(({ cause }) => secretsOfCause(cause).map((name) => [name, cause.kind] as const)),
  )
  const earlier = revisionSecrets(stored.revisions.get(good)).flatMap(({ name, version }) => {
    const found = findVersion(secrets, name, version)
    return lastCauses.get(name) === 'apply' && found !== undefined ? [[name, found] as const] : []
  })
  return new Map([...effectiveVersions(secrets, stored), ...earlier])
}

/** A version that the index has. */
export const findVersion = (secrets: readonly IndexedSecret[], name: string, version: number | undefined) =>
  secrets.find((each) => each.name === name)?.versions.find((each) => each.version === version)

/** The version that a new value gets. The revisions count too, because a damaged index may have been deleted. */
export function nextVersion(secrets: readonly IndexedSecret[], stored: StoredApplication, name: string): number {
  const named = [...stored.revisions.values()].flatMap(revisionSecrets).filter((each) => each.name === name)
  const lastVersion = secrets.find((each) => each.name === name)?.lastVersion ?? 0
  return named.reduce((highest, each) => Math.max(highest, each.version ?? 0), lastVersion) + 1
}

/** The index after the commits and rollbacks so far: each secret has its effective version, and no committed one is pending. */
export function settleIndex(secrets: readonly IndexedSecret[], stored: StoredApplication): readonly IndexedSecret[] {
  const effective = effectiveVersions(secrets, stored)
  const committed = [...stored.revisions.values()].flatMap(revisionSecrets)
  return secrets.map(({ name, lastVersion, versions }) => ({
    name,
    lastVersion,
    current: effective.get(name)?.version,
    versions: versions.map((each) =>
      committed.some((named) => named.name === name && named.version === each.version)
        ? { ...each, isPending: undefined }
        : each,
    ),
  }))
}

/** One stored text of a unit, and a secret that it names. */
export type SecretUse = { readonly unit: string; readonly name: string; readonly version: number | undefined }

/** The secrets that the units of each application name, also in the texts that global units have during an update. */
export function secretsOfUnits({ units, unitTexts, records }: ClusterView): ReadonlyMap<string, readonly SecretUse[]> {
  const uses = new Map<string, SecretUse[]>()
  const note = (unit: string, stored: ReturnType<typeof unitTexts.get>): void => {
    const application = records.owner.get(unit)
    if (application === undefined || !stored?.text.includes('SecretSet')) return
    if (!uses.has(application)) uses.set(application, [])
    const { secrets } = readFleetSettings(unit, stored.options)
    uses.get(application)?.push(...secrets.map((each) => ({ unit, ...each })))
  }
  for (const [name, unit] of units) note(name, unit)
  for (const [path, hash] of records.machineText) note(path.slice(0, path.indexOf('/')), unitTexts.get(hash))
  return uses
}

/** Whether a secret has no version but its current one, so that no revision needs to be read to judge it. */
export const isSettled = ({ current, versions }: IndexedSecret): boolean =>
  versions.every(({ version }) => version === current)

/**
 * What an application's units name, and the revisions that they may still get: the good one, and the newest unless it is
 * rolled back. `undefined` if such a revision cannot be read.
 */
export function secretsInUse(stored: StoredApplication, view: ClusterView): readonly SecretUse[] | undefined {
  const { name, application, revisions } = stored
  const records = application === undefined ? [] : activeRecords(application)
  const contents = records
    .filter(({ number }) => application?.state !== 'rolled-back' || number === application.good)
    .map(({ number }) => revisions.get(number))
  if (contents.includes(undefined)) return undefined
  const named = contents.flatMap(revisionSecrets).map(({ group, ...secret }) => ({ unit: group.name, ...secret }))
  return [...named, ...(secretsOfUnits(view).get(name) ?? [])]
}
