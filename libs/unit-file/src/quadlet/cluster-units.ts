/**
 * Converts podman's Quadlet files into cluster units. Units that depend on each other are kept on one machine. Local
 * files that they reference are shipped by an extra unit, which writes them on that machine.
 */

import { isPathWithin } from '@cluster/prelude'
import { findLocalData } from '../fleet/local-data.ts'
import { readOptionsOrEmpty } from '../fleet/read-options.ts'
import { hashOptions } from '../fleet/unit-hash.ts'
import { decodeBytes } from '../syntax/byte-text.ts'
import { relaxedEscapeWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { asPeer, checkColocation, colocationLines, placementLines, stickyLines } from './colocation.ts'
import { type ClusterUnits, checkRecreation, ownerOfUnit, unitOptionValue } from './existing-units.ts'
import { type LocalFile, renderFileWriterService } from './files-unit.ts'
import { type FolderUnit, valuesOfKey } from './folder-unit.ts'
import { dependsOnImpliedSettings, impliedSettingLines } from './implied-settings.ts'
import { fileError, isError, type QuadletProblem } from './problem.ts'
import { type QuadletLine, readSections, type Section } from './sections.ts'
import { isCopyOfSharedNetwork, linkSharedResources, standInsFor } from './shared-resources.ts'
import { isQuadletFile, type QuadletFile, type QuadletService, translateQuadlet } from './translate.ts'
import { fileNameOf, findSourceLine, isDropInPath, selectUnitSources, systemdDropInsOf } from './unit-sources.ts'

/** The input of `translateQuadletSet`: the files of one directory. */
export type QuadletFileSet = {
  /** Names the directory under /var/lib/fleet/files on the machines. Taken from the local directory or single file. */
  readonly name: string
  /** The Quadlet files, their drop-ins and plain units, with paths relative to the directory. */
  readonly files: readonly QuadletFile[]
  /** Selects one file and its dependencies. If absent, the whole directory is used and kept on one machine. */
  readonly only?: string | undefined
  /** The cluster's units. With them, the files may name the networks, volumes and pods of other directories. */
  readonly cluster?: ClusterUnits | undefined
  /** The names of the secrets that the cluster has for the application `name`. */
  readonly secrets?: readonly string[] | undefined
}

/** A generated unit and its source file. The unit that writes the local files has no `path`. */
export type QuadletUnit = { readonly name: string; readonly text: string; readonly path?: string | undefined }

/** The result of `translateQuadletSet`, and the input of `buildClusterUnits`. */
export type TranslatedQuadletSet = {
  readonly set: QuadletFileSet
  /** The services in dependency order. */
  readonly services: readonly QuadletService[]
  readonly problems: readonly QuadletProblem[]
  /** The local files and directories that the services reference, as relative paths. `.` is the directory itself. */
  readonly beside: readonly string[]
}

/** The directory on the machines at which the relative paths of a set's files start. */
export const placeOf = ({ name }: Pick<QuadletFileSet, 'name'>): string => `/var/lib/fleet/files/${name}`

/** Translates Quadlet files for podman 4.3 (Debian 12), and lists the local files that the caller must read. */
export function translateQuadletSet(set: QuadletFileSet): TranslatedQuadletSet {
  const place = placeOf(set)
  const fromFolder = (path: string): string => path.slice(place.length + 1)
  const { cluster = new Map() } = set
  const sources = selectUnitSources(set.files)
  const standIns = standInsFor(sources, cluster, set.name)
  const files = [...sources, ...standIns].map(({ path, text }) => ({ path: `${place}/${path}`, text }))
  const secrets = set.secrets && { application: set.name, names: set.secrets }
  // A pod that stopped with its last container would cancel that container's restart, through `BindsTo=`.
  const options = { oldestPodman: '4.3', isRootful: true, podExitPolicy: 'continue', secrets } as const
  const translated = translateQuadlet(files, options)
  const generated = translated.services.map((service) => ({ ...service, path: fromFolder(service.path) }))
  const copies = generated.filter(
    (service) => service.path !== set.only && isCopyOfSharedNetwork(service, cluster, set.name),
  )
  const isStandIn = ({ path }: { readonly path: string }): boolean => standIns.some((file) => file.path === path)
  const foreign = new Set([...copies, ...generated.filter(isStandIn)].map(({ name }) => name))
  const own = generated.filter(({ name }) => !foreign.has(name))
  const units = sources
    .filter(({ path }) => !isQuadletFile(path) && !isDropInPath(path))
    .map(({ path, text }) => ({ name: fileNameOf(path), text, path, needs: [] }))
  const merged = [...own, ...units].map((service) => {
    const texts = [service, ...systemdDropInsOf(sources, service.name, service.path)].map(({ text }) => text)
    const whole = { ...service, text: texts.join('\n\n') }
    const unit = toFolderUnit(whole)
    return dependsOnImpliedSettings(unit) ? withLines(whole, 'X-Fleet', impliedSettingLines(unit)) : whole
  })
  const linked = linkSharedResources(merged, foreign, { cluster, owner: set.name, files: sources })
  const services = inDependencyOrder(linked.services, set.only)
  const twice = units.flatMap(({ name, path }) => {
    const other = [...generated, ...units].find((each) => each.name === name)?.path ?? path
    const message = isQuadletFile(other) ? 'a Quadlet file makes a unit of the same name' : `${other} has the same name`
    return other === path ? [] : [fileError('duplicate-service', path, 1, message, 'rename one of the two files')]
  })
  const paths = new Set([...services.map(({ path }) => path), ...(set.only === undefined ? [] : [set.only])])
  const isMeant = (path: string): boolean =>
    set.only === undefined || paths.has(path) || paths.has(path.replace(/\.d\/[^/]*$/, ''))
  return {
    set,
    services,
    problems: [
      ...translated.problems
        .map((problem) => ({ ...problem, path: fromFolder(problem.path) }))
        .map((problem) => ({ ...problem, message: problem.message.replaceAll(`${place}/`, '') }))
        .map((problem) => ({ ...problem, remedy: problem.remedy.replaceAll(`${place}/`, '') }))
        .flatMap((problem) => (problem.kind === 'hidden-file' ? refuseHiddenFile(problem, sources) : [problem])),
      ...twice,
      ...linked.problems,
      ...copies.map(({ name, path }): QuadletProblem => {
        const message = `${ownerOfUnit(cluster, name)}/ has this network already, and the containers of both applications share it`
        const remedy = 'to keep the networks separate, rename this file; to share the network, you can remove this file'
        return { severity: 'warning', kind: 'shared-resource', path, line: 1, message, remedy }
      }),
      ...sources.flatMap(outsideOf),
      // `apply` serves all other paths from its own copy of the files, so only `buildClusterUnits` refuses them.
      ...findNestedPaths(set, services).flatMap(({ isData, problem }) => (isData ? problem : [])),
    ].filter((problem) => isMeant(problem.path) && !isStandIn(problem)),
    beside: [...new Set(services.flatMap((service) => localPathsOf(service, place)))].sort(),
  }
}

/** podman reads only the first of several files with one name. That loses nothing if they are copies of a network. */
function refuseHiddenFile({ path }: QuadletProblem, files: readonly QuadletFile[]): readonly QuadletProblem[] {
  const same = files.filter((file) => fileNameOf(file.path) === fileNameOf(path))
  if (path.endsWith('.network') && same.every(({ text }) => text === same[0]?.text)) return []
  return [fileError('duplicate-service', path, 1, `${same[0]?.path} has the same name`, 'rename one of the two files')]
}

/** All services, or the file `only` and its dependencies, ordered after their volumes, networks, images and pod. */
function inDependencyOrder(all: readonly QuadletService[], only: string | undefined): readonly QuadletService[] {
  const byName = new Map(all.map((service) => [service.name, service]))
  const ordered = new Set<QuadletService>()
  const entered = new Set<string>()
  const visit = (name: string): void => {
    const service = byName.get(name)
    if (service === undefined || entered.has(name)) return
    entered.add(name)
    for (const needed of [...service.needs].sort()) visit(needed)
    ordered.add(service)
  }
  for (const service of all) if (only === undefined || service.path === only) visit(service.name)
  // Also include the units that the selected services start. `ordered` grows during the loop.
  for (const { text } of ordered) {
    const starts = readOptionsOrEmpty(text).filter(({ name }) =>
      /^(?:Requires|Requisite|BindsTo|Wants|Upholds)$/.test(name),
    )
    for (const name of starts.flatMap(({ value }) => value.split(/\s+/))) visit(name)
  }
  return [...ordered]
}

/** The paths that a service references, relative to the machine's directory `place`. Spaces are escaped as `\x20`. */
export const localPathsOf = ({ text }: { readonly text: string }, place: string): readonly string[] =>
  text
    .split(place)
    .slice(1)
    .map((rest) => /^(?:\\x20|[^\s:,"'\\])*/.exec(rest)?.[0] ?? '')
    .filter((path) => path === '' || path.startsWith('/'))
    .map((path) => path.replaceAll('\\x20', ' ').replace(/^\/|\/+$/g, '') || '.')

/**
 * The [Service] line that tells `findLocalData` that a `.kube` unit keeps no data. A unit gets it only if all its YAML
 * comes along, and names no claim and no path of the machine. The YAML is not parsed, so a read-only one counts too.
 *
 * @param read gives the bytes of a file by its relative path
 */
export function kubeVolumeLines(
  options: FolderUnit['options'],
  place: string,
  read: (path: string) => Uint8Array | undefined,
): readonly string[] {
  const named = valuesOfKey(options, 'X-Kube', 'Yaml')
  if (named.length === 0 || named.some((value) => /(?:^|\s)["']?[/%]|\$|:\/\//.test(value))) return []
  const files = localPathsOf({ text: valuesOfKey(options, 'Service', 'ExecStart').join(' ') }, place).map(read)
  const isStateless = (bytes: Uint8Array | undefined): boolean =>
    bytes !== undefined &&
    !/persistentVolumeClaim|volumeClaimTemplates|hostPath/i.test(decodeBytes(bytes).replace(/^[ \t]*#.*/gm, ''))
  return files.length > 0 && files.every(isStateless) ? ['X-KubeVolumes=none'] : []
}

const isBuild = ({ path }: QuadletService): boolean => path.endsWith('.build')

/**
 * Finds the paths that lie strictly inside a writable mount of any service. A container could replace such
 * a path with a link, which systemd or the engine would follow as root. A check before the start would lose the race
 * against a running container. The source of the mount itself is safe: a container cannot replace it.
 *
 * @returns for each path its refusal, and whether the path is a writable mount too
 */
function findNestedPaths(
  set: QuadletFileSet,
  services: readonly QuadletService[],
): readonly { readonly isData: boolean; readonly problem: QuadletProblem }[] {
  const place = placeOf(set)
  const writable = services
    .filter(({ text }) => text.includes(place))
    .flatMap(({ text }) => findLocalData(readOptionsOrEmpty(text)))
    .flatMap(({ source = '' }) => localPathsOf({ text: source.replaceAll(' ', '\\x20') }, place))
  return services
    .filter(({ path }) => isQuadletFile(path))
    .flatMap((service) =>
      [...new Set(localPathsOf(service, place))].flatMap((inner) => {
        const outer = writable.find((each) => each !== inner && isPathWithin(inner, each))
        if (outer === undefined) return []
        const mount = outer === '.' ? 'the whole directory' : `./${outer}`
        const { path, line } = findSourceLine(set.files, service.path, inner)
        const message = `./${inner} lies inside ${mount}, which a container can write, so that container could replace it with a link to any file of the machine`
        const other = outer === '.' ? 'mount only its subdirectories' : `move ./${inner} out of the writable mount`
        const problem = fileError('bad-value', path, line, message, `mount ${mount} read-only with :ro, or ${other}`)
        return [{ isData: !isBuild(service) && writable.includes(inner), problem }]
      }),
    )
}

/** Reports references to paths outside the directory, because only its contents are shipped. */
function outsideOf({ path, text }: QuadletFile): readonly QuadletProblem[] {
  const sections: Section[] = []
  readSections(path, text, sections)
  const depth = path.split('/').length - (isDropInPath(path) ? 2 : 1)
  return sections
    .flatMap(({ lines }) => lines)
    .flatMap((line) => {
      const named = hostPathsOf(line).find((each) => !/^[/%]/.test(each) && leavesFolder(each, depth))
      if (named === undefined) return []
      const message = `${named} lies outside the folder, and is not copied`
      const remedy =
        'move it into the folder of the Quadlet files, or write an absolute path that exists on the machines'
      return [fileError('missing-file', path, line.line, message, remedy)]
    })
}

/** The paths of the machine that a line names. */
function hostPathsOf({ key = '', value }: QuadletLine): readonly string[] {
  const { words } = wordsUntilError(value, relaxedEscapeWordSyntax)
  if (key === 'Volume') return value.replace(/^"/, '').split(':', 1)
  if (key === 'Mount') return words.flatMap((word) => word.match(/(?<=(?:^|,)"?(?:source|src)=)[^,"]*/g) ?? [])
  return /^(?:EnvironmentFile|Yaml|ConfigMap)$/.test(key) ? words : []
}

/** Whether a relative path leads above the folder, from a directory `depth` levels below it. */
function leavesFolder(path: string, depth: number): boolean {
  let level = depth
  for (const part of path.split('/').filter((each) => each !== '' && each !== '.')) {
    level += part === '..' ? -1 : 1
    if (level < 0) return true
  }
  return false
}

/**
 * Produces the cluster units and their problems. If there is an error, there are no units.
 *
 * @param found the local files that `translateQuadletSet` listed, by relative path
 * @param cluster the existing units; a single file is placed with the existing volumes and networks that it uses
 */
export function buildClusterUnits(
  { set, services, problems, beside }: TranslatedQuadletSet,
  found: ReadonlyMap<string, LocalFile>,
  cluster: ClusterUnits = new Map(),
): { readonly units: readonly QuadletUnit[]; readonly problems: readonly QuadletProblem[] } {
  const all = [
    ...problems,
    ...services.flatMap((service) => checkRecreation(cluster, service)),
    ...findNestedPaths(set, services).flatMap(({ isData, problem }) => (isData ? [] : problem)),
    ...checkColocation(services.map(toFolderUnit), set.files),
    ...beside.flatMap((path) => {
      const remedy = 'add it to the folder of the Quadlet files, or write an absolute path that exists on the machines'
      return found.has(path) ? [] : [problemOf(set, path, `${path} is not in the folder`, remedy)]
    }),
    ...[...found].flatMap(([path, file]) =>
      file.kind === 'unreadable'
        ? [problemOf(set, path, `${path} cannot be copied to the machine: ${file.why}`, file.remedy)]
        : [],
    ),
  ]
  if (all.some(isError)) return { units: [], problems: all }
  const read = (path: string): Uint8Array | undefined => {
    const file = found.get(path)
    return file?.kind === 'file' ? file.bytes : undefined
  }
  const units = withFiles(set, services, found, beside).map((unit) =>
    withLines(unit, 'Service', kubeVolumeLines(readOptionsOrEmpty(unit.text), placeOf(set), read)),
  )
  return { units: colocate(units, set.only, set.only === undefined ? new Map() : cluster), problems: all }
}

/** Adds the unit that writes the referenced local files on the machine, and makes their users depend on it. */
function withFiles(
  set: QuadletFileSet,
  services: readonly QuadletService[],
  found: ReadonlyMap<string, LocalFile>,
  named: readonly string[],
): readonly QuadletUnit[] {
  if (found.size === 0) return services
  // Each instance of a template gets its own files unit, so that they can run on different machines.
  const name = `${set.name}-files${set.only?.includes('@.') === true ? '@' : ''}.service`
  const writer = {
    name,
    text: `[Unit]\nDescription=Files of ${set.name}\n\n${renderFileWriterService(placeOf(set), found, named)}`,
  }
  // The hash changes the unit's text when the files change, so `start --replace` restarts it and waits for it.
  const version = `X-Files=${hashOptions(readOptionsOrEmpty(writer.text))}`
  const users = new Set<string>()
  const units = services.map((service) => {
    // A container also restarts when the files that its image is built from change.
    if (localPathsOf(service, placeOf(set)).length === 0 && !service.needs.some((need) => users.has(need)))
      return service
    users.add(service.name)
    return withLines(service, 'Unit', [`Requires=${asPeer(name)}`, `After=${asPeer(name)}`, version])
  })
  return [writer, ...units]
}

/** Co-locates the units: one primary gets the requirements of all, and the others follow it with `MachineOf=`. */
function colocate(
  units: readonly QuadletUnit[],
  only: string | undefined,
  cluster: ClusterUnits,
): readonly QuadletUnit[] {
  const members = units.map(toFolderUnit)
  const names = units.map(({ name }) => name)
  // A dependency that already exists in the cluster keeps its placement: it may hold data or have other users.
  const shared = units.filter(({ name, path }) => path !== undefined && path !== only && cluster.has(name))
  // Candidates for the primary. A single Quadlet's file-writing unit is excluded: it is destroyed with that Quadlet.
  const free = units
    .filter(({ path }) => only === undefined || path !== undefined)
    .filter((unit) => !shared.includes(unit) || unitOptionValue(cluster.get(unit.name), 'Global') !== 'true')
  const first = (free.find((unit) => shared.includes(unit)) ?? free[0])?.name ?? ''
  const followed = unitOptionValue(cluster.get(first), 'MachineOf') ?? ''
  const primary = names.includes(followed) ? followed : first
  const [placement, sticky] = [colocationLines(members, primary), stickyLines(members, primary)]
  return units.map((unit) => {
    const stickiness = sticky.get(unit.name) ?? []
    if (!shared.includes(unit)) return withLines(unit, 'X-Fleet', [...(placement.get(unit.name) ?? []), ...stickiness])
    const [own, stored] = [readOptionsOrEmpty(unit.text), cluster.get(unit.name)]
    const missing = placementLines(stored).filter((line) => !placementLines(own).includes(line))
    const before = unitOptionValue(own, 'Sticky') === undefined ? unitOptionValue(stored, 'Sticky') : undefined
    const kept = before === undefined ? [] : stickiness.includes('Sticky=no') ? stickiness : [`Sticky=${before}`]
    return withLines(unit, 'X-Fleet', [...missing, ...kept])
  })
}

/** Parses the text of a unit. */
const toFolderUnit = (unit: QuadletUnit): FolderUnit => ({ ...unit, options: readOptionsOrEmpty(unit.text) })

/** A problem with a referenced path, located at the first line that mentions it. */
function problemOf({ files }: QuadletFileSet, named: string, message: string, remedy: string): QuadletProblem {
  const [part = named] = named.split('/')
  const file = files.find(({ text }) => text.includes(part))
  const line = (file?.text ?? '').split('\n').findIndex((each) => each.includes(part)) + 1
  return fileError('missing-file', file?.path ?? named, Math.max(1, line), message, remedy)
}

const withLines = <Unit extends QuadletUnit>(unit: Unit, section: string, lines: readonly string[]): Unit =>
  lines.length === 0 ? unit : { ...unit, text: `${unit.text.trimEnd()}\n\n[${section}]\n${lines.join('\n')}\n` }
