/** Builds the units of a single Quadlet file with the local files that come along. The rules are those of `apply`. */

import {
  attributesOf,
  expandUnitPath,
  type FoundEntry,
  readBuildExclusions,
  readShareable,
  type SourceProblem,
  type SourceTree,
  walkShippedPath,
  warnOfUnnamed,
} from '@cluster/rollout'
import {
  buildClusterUnits,
  type ClusterUnits,
  checkGeneratedUnits,
  createPrivacyRule,
  describeUnit,
  type LocalFile,
  localPathsOf,
  placeOf,
  readOptionsOrEmpty,
  shippedOwner,
  type TranslatedQuadletSet,
} from '@cluster/unit-file/internal'
import { quadletSuffix } from './quadlet-types.ts'

/** The limits of one Quadlet file's files. They are part of a unit, and the store would refuse much more. */
const shippedBytesMax = 512 * 1024
const shippedCountMax = 1000

const tooMuch = {
  kind: 'unreadable',
  why: `with this file, the unit has more than ${shippedBytesMax / 1024} KiB or ${shippedCountMax} files`,
  remedy: 'use "fleetctl apply", which ships large files, or put them on the machines',
} as const

/**
 * Builds the units of a translated set, and finds all that refuses them. A template gets the files of all its instances,
 * so that its text is the same for each; those of `instance` must exist.
 */
export function buildForSubmission(
  tree: SourceTree,
  translated: TranslatedQuadletSet,
  cluster?: ClusterUnits,
  instance = '',
) {
  const instances = { required: instance === '' ? [] : [instance], optional: /./ }
  const place = placeOf(translated.set)
  const services = translated.services.map((service) => ({
    paths: localPathsOf(service, place).flatMap((path) => expandUnitPath(tree, service.name, path, instances)),
    ...readBuildExclusions(tree, { path: service.path, options: readOptionsOrEmpty(service.text) }, place),
  }))
  const beside = services.flatMap(({ paths }) => paths)
  const draft = { ...translated, beside: [...new Set(beside)].sort() }
  const isPrivate = createPrivacyRule(tree)
  const shipped = draft.beside.map((named) => {
    const users = services.filter(({ paths }) => paths.includes(named))
    return walkShippedPath(tree, named, isPrivate, (path, start) =>
      users.every(({ isExcluded }) => isExcluded(path, start)),
    )
  })
  const entries = shipped.flatMap((each) => each.entries)
  const unnamed = shipped.flatMap((each) => each.unnamed)
  const { units, problems } = buildClusterUnits(draft, readShippedFiles(tree, draft, entries), cluster)
  const leftOut = warnOfUnnamed({ path: draft.services[0]?.path ?? '', line: 1 }, unnamed, draft.beside)
  // The `Environment=` lines of a private Quadlet file may hold passwords.
  const exposed = draft.services.flatMap(({ path }): readonly SourceProblem[] => {
    const entry = tree.get(path)
    const content = entry && readShareable(tree, path, entry)
    if (content === undefined || content.ok) return []
    return [{ severity: 'error', path, line: 1, message: content.error.why, remedy: content.error.remedy }]
  })
  const ofIgnoreFiles = services.flatMap((service) => service.problems)
  return {
    units,
    problems: [...problems, ...ofIgnoreFiles, ...exposed, ...leftOut, ...checkGeneratedUnits(units, draft.set.files)],
  }
}

/** Reads the files, and recursively the directories, that the services name by relative path, such as env files. */
function readShippedFiles(tree: SourceTree, { set, services }: TranslatedQuadletSet, entries: readonly FoundEntry[]) {
  const sources = new Set(set.files.map(({ path }) => path).filter((path) => quadletSuffix.test(path)))
  const options = services.flatMap(({ text }) => readOptionsOrEmpty(text))
  const data = services
    .flatMap(({ text }) => describeUnit({ options: readOptionsOrEmpty(text) }).data.declared)
    .map(({ text }) => `${text}/`)
  const isWritable = (path: string): boolean => data.some((mount) => `${placeOf(set)}/${path}/`.startsWith(mount))
  const found = new Map<string, LocalFile>()
  let sizeBytes = 0
  for (const { path, entry } of entries) {
    if (found.has(path) || sources.has(path)) continue
    sizeBytes += entry.kind === 'file' ? entry.sizeBytes : 0
    if (sizeBytes > shippedBytesMax || found.size >= shippedCountMax) return found.set(path, tooMuch)
    const own = attributesOf(entry)
    // An owner matters only where a container writes. Elsewhere it would let a user of the machine change root's input.
    const owner = isWritable(path) ? shippedOwner(own?.owner, attributesOf(tree.get(''))?.owner, options) : undefined
    if (entry.kind === 'directory') {
      // The mode of the directory itself is often that of a home or a temporary directory.
      found.set(path || '.', { kind: 'folder', mode: path === '' ? undefined : own?.mode, owner })
      continue
    }
    const content = readShareable(tree, path, entry)
    if (content.ok) found.set(path, { kind: 'file', bytes: content.value, mode: own && own.mode & 0o777, owner })
    else found.set(path, { ...content.error, kind: 'unreadable' })
  }
  return found
}
