/** Validates a revision that a client has sent. fleetctl makes no invalid one, but the API trusts no client. */
import type { RefusalFact } from '@cluster/fleet-api'
import {
  encodeRevision,
  type FileEntry,
  groupInstances,
  groupOf,
  instanceName,
  isLargeFile,
  type Proposal,
  type Revision,
  type RevisionGroup,
  revisionLimits,
} from '@cluster/rollout'
import { checkUnit } from '@cluster/unit-file'
import { parseFleetName, readFleetSettings, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { type BlobStore, fileSetsOf } from '../registry/blobs.ts'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import type { YieldingComputation } from '../yielding.ts'
import { validateUnitContent } from './unit-request.ts'

const instancesMax = 10_000
const rulesMax = { unit: 1000, total: 100_000 } as const
const globsMax = 1000
/** A longer glob counts as several. */
const globLength = 64
/** Characters of unit text that are checked between two yields. */
const checkedLengthPerYield = 4096

const invalid = (detail: string): RefusalFact => ({ kind: 'invalid', detail })

/** Refuses more instances, or more text in all of them, than the API and the leader can parse. `scale` has counts by group. */
export function checkInstanceLimits({ groups }: Revision, scale: Proposal['scale'] = {}): RefusalFact | undefined {
  const countOf = ({ name, replicas, instances = [] }: RevisionGroup): number =>
    (replicas === undefined ? 1 : (scale[name] ?? replicas)) + instances.length
  const instances = groups.reduce((sum, group) => sum + countOf(group), 0)
  if (instances > instancesMax) return { kind: 'too-large', limit: 'instances', count: instances, max: instancesMax }
  const max = revisionLimits.totalBytesMax
  const count = groups.reduce((sum, group) => sum + group.text.length * countOf(group), 0)
  return count <= max ? undefined : { kind: 'too-large', limit: 'instance-texts', count, max }
}

/** Refuses more placement rules than the scheduler can index. It may test each glob with wildcards against every unit. */
export function checkRuleLimits(instances: readonly RegistryUnit[]): RefusalFact | undefined {
  let total = 0
  for (const { name, requirements, settings } of instances) {
    const { conflicts, replaces, machineOf, metadata } = requirements
    const lists = [conflicts, replaces, machineOf, ...metadata.values(), settings?.ports ?? []]
    const count = lists.reduce((sum, { length }) => sum + length, 0)
    if (count > rulesMax.unit) return { kind: 'too-large', limit: 'rules', count, max: rulesMax.unit, unit: name }
    total += count
  }
  if (total > rulesMax.total) return { kind: 'too-large', limit: 'rules', count: total, max: rulesMax.total }
  const globs = new Set(instances.flatMap(({ requirements: { conflicts, replaces } }) => [...conflicts, ...replaces]))
  const count = [...globs].reduce(
    (sum, glob) => sum + (/[*?[\\]/.test(glob) ? Math.ceil(glob.length / globLength) : 0),
    0,
  )
  return count <= globsMax ? undefined : { kind: 'too-large', limit: 'patterns', count, max: globsMax }
}

/** The faults of a revision: invalid units, and exceeded size limits. Pure. */
export function* checkRevisionUnits(revision: Revision): YieldingComputation<readonly RefusalFact[]> {
  const { groups } = revision
  const tooLarge = checkInstanceLimits(revision)
  if (tooLarge !== undefined) return [tooLarge]
  const [sizeBytes, { fileBytesMax }] = [encodeRevision(revision).length, revisionLimits]
  if (sizeBytes > fileBytesMax) return [{ kind: 'too-large', limit: 'revision', count: sizeBytes, max: fileBytesMax }]
  if (new Set(groups.map(({ name }) => name)).size < groups.length) return [invalid('a group is listed twice')]
  const refusals: RefusalFact[] = []
  const progress = { checkedLength: 0 }
  for (const group of groups) {
    const refusal = yield* checkGroup(group, progress)
    if (refusal !== undefined) refusals.push(refusal)
  }
  return refusals
}

function* checkGroup(
  group: RevisionGroup,
  progress: { checkedLength: number },
): YieldingComputation<RefusalFact | undefined> {
  const { name, source, replicas, instances = [] } = group
  const refuse = (detail: string, remedy?: string): RefusalFact => ({
    kind: 'invalid',
    source,
    detail: `${name}: ${detail}`,
    remedy,
  })
  const isTemplate = parseFleetName(name)?.isTemplate === true
  if (groupOf(name) !== name) return refuse('an instance belongs to the group of its template')
  if (!isTemplate && (replicas !== undefined || instances.length > 0)) return refuse('only a template has instances')
  // The longest name that `scale` can make stands for all numbered instances.
  const numbered = isTemplate ? [{ name: instanceName(name, 9999), text: group.text }] : []
  for (const instance of [...numbered, ...groupInstances({ ...group, replicas: undefined }, {})]) {
    progress.checkedLength += instance.name.length + instance.text.length
    if (progress.checkedLength > checkedLengthPerYield) {
      progress.checkedLength = 0
      yield
    }
    if (groupOf(instance.name) !== name || (isTemplate && instance.name === name))
      return refuse(`${instance.name} is no instance`)
    const checked = checkUnit(instance.name, [{ path: name, text: instance.text }])
    if (!checked.ok) return refuse(checked.error.message, checked.error.remedy)
    const storable = validateUnitContent(instance.name, readOptionsOrEmpty(instance.text))
    if (!storable.ok) return refuse(storable.error.message)
    const settings = readFleetSettings(instance.name, checked.value.options)
    if (settings.replicas !== undefined) return refuse('Replicas= belongs in "replicas", not in the text')
    if (settings.files.length > 0 && settings.fileSet === undefined) return refuse('it has File=, but no FileSet=')
    if (checked.value.requirements.global && replicas !== undefined) return refuse('a global unit has no Replicas=')
  }
  return undefined
}

/** The blobs that a revision names, or those that are missing, or what is wrong with its file sets. */
export type RevisionFiles =
  /** `unlisted`: a file set has a large file that `sources` lacks. Only a rollback that keeps some groups makes that. */
  | { readonly kind: 'complete'; readonly blobs: readonly string[]; readonly unlisted: RefusalFact | undefined }
  | { readonly kind: 'missing'; readonly blobs: readonly string[] }
  | { readonly kind: 'invalid'; readonly refusal: RefusalFact }

/** Checks that the store has every file of a revision but the large ones, and that together they are within the limit. */
export async function checkRevisionFiles(
  store: BlobStore,
  revision: Revision,
  signal: AbortSignal,
): Promise<RevisionFiles> {
  const refuse = (detail: string) => ({ kind: 'invalid', refusal: invalid(detail) }) as const
  const index = await store.readIndex(signal)
  const isStored = (sha256: string): boolean => index.get(sha256)?.sizeBytes !== undefined
  const fileSets = [...fileSetsOf(revision)]
  const lists = [revision.sources]
  for (const sha256 of fileSets.filter(isStored)) {
    const fileSet = await store.readFileSet(sha256, signal)
    // `keep` marks a damaged blob as missing.
    if (fileSet === undefined && !(await store.isIntact(sha256, signal)) && !(await store.keep(sha256, signal)))
      return { kind: 'missing', blobs: [sha256] }
    if (fileSet === undefined) return refuse(`FileSet=${sha256} is not the manifest of a file set`)
    lists.push(fileSet.files)
  }
  const clash = lists.map(findPathClash).find((path) => path !== undefined)
  if (clash !== undefined) return refuse(`${clash} is listed twice, or is both a file and a directory`)
  const files = new Set(lists.flat().flatMap((file) => (isLargeFile(file) ? [] : (file.sha256 ?? []))))
  const blobs = [...new Set([...fileSets, ...files])]
  if (!blobs.every(isStored)) return { kind: 'missing', blobs: blobs.filter((sha256) => !isStored(sha256)) }
  const totalBytes = [...files].reduce((sum, sha256) => sum + (index.get(sha256)?.sizeBytes ?? 0), 0)
  const max = revisionLimits.totalBytesMax
  if (totalBytes <= max) return { kind: 'complete', blobs, unlisted: checkListed(revision, lists) }
  return { kind: 'invalid', refusal: { kind: 'too-large', limit: 'files', count: totalBytes, max } }
}

/** The quota and `status` go by `sources` alone. */
function checkListed({ sources }: Revision, lists: readonly (readonly FileEntry[])[]): RefusalFact | undefined {
  const sizes = new Map(sources.filter(isLargeFile).map(({ sha256, sizeBytes }) => [sha256, sizeBytes]))
  const unlisted = lists.flat().find((file) => isLargeFile(file) && sizes.get(file.sha256) !== file.sizeBytes)
  return unlisted && invalid(`the large file ${unlisted.path} is not among the sources`)
}

function findPathClash(entries: readonly FileEntry[]): string | undefined {
  const files = new Set(entries.filter(({ sha256 }) => sha256 !== undefined).map(({ path }) => path))
  const seen = new Set<string>()
  for (const { path } of entries) {
    if (seen.has(path)) return path
    seen.add(path)
    for (const { index } of path.matchAll(/\//g)) if (files.has(path.slice(0, index))) return path.slice(0, index)
  }
  return undefined
}
