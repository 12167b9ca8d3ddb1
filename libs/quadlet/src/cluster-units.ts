/**
 * Converts podman's Quadlet files into cluster units. Units that depend on each other are kept on one machine. Local
 * files that they reference are shipped by an extra unit, which writes them on that machine.
 */
import { hasFleetUnitType, hashOptions, matchGlob, readOptionsOrEmpty, type UnitOption } from '@cluster/unit-file'
import { type ClusterUnits, checkAgainstClusterUnits, sourceDirectoryKey, unitOptionValue } from './existing-units.ts'
import { type LocalFile, renderFileWriterService } from './files-unit.ts'
import { fileError, type QuadletProblem } from './problem.ts'
import { type QuadletFile, type QuadletService, translateQuadlet } from './translate.ts'

export type QuadletFileSet = {
  /** Names the directory under /var/lib/fleet/files on the machines. Taken from the local directory or single file. */
  readonly name: string
  /** The Quadlet files, their drop-ins and plain units, with paths relative to the directory. */
  readonly files: readonly QuadletFile[]
  /** Selects one file and its dependencies. If absent, the whole directory is used and kept on one machine. */
  readonly only?: string | undefined
}

/** A generated unit and its source file. The unit that writes the local files has no `path`. */
export type QuadletUnit = { readonly name: string; readonly text: string; readonly path?: string | undefined }

export type TranslatedQuadletSet = {
  readonly set: QuadletFileSet
  /** The services in dependency order. */
  readonly services: readonly QuadletService[]
  readonly problems: readonly QuadletProblem[]
  /** The local files and directories that the services reference, as relative paths. `.` is the directory itself. */
  readonly beside: readonly string[]
}

const placeOf = ({ name }: QuadletFileSet): string => `/var/lib/fleet/files/${name}`

/** Translates Quadlet files for podman 4.3 (Debian 12), and lists the local files that the caller must read. */
export function translateQuadletSet(set: QuadletFileSet): TranslatedQuadletSet {
  const place = placeOf(set)
  const fromFolder = (path: string): string => path.slice(place.length + 1)
  const files = set.files.map(({ path, text }) => ({ path: `${place}/${path}`, text }))
  const translated = translateQuadlet(files, { oldestPodman: '4.3' })
  const units = set.files.filter(({ path }) => hasFleetUnitType(path) && !path.includes('.d/'))
  const all = [
    ...translated.services.map((service) => ({ ...service, path: fromFolder(service.path) })),
    ...units.map(({ path, text }) => ({ name: path.slice(path.lastIndexOf('/') + 1), text, path, needs: [] })),
  ]
  const services = inDependencyOrder(all, set.only)
  const twice = units.filter((unit) => translated.services.some(({ name }) => unit.path === name))
  const sameName = 'a Quadlet file makes a unit of the same name'
  const paths = new Set([...services.map(({ path }) => path), ...(set.only === undefined ? [] : [set.only])])
  const isMeant = (path: string): boolean =>
    set.only === undefined || paths.has(path) || paths.has(path.replace(/\.d\/[^/]*$/, ''))
  return {
    set,
    services,
    problems: [
      ...translated.problems.map((problem) => ({ ...problem, path: fromFolder(problem.path) })),
      ...twice.map(({ path }) => fileError('duplicate-service', path, 1, sameName, 'rename one of the two files')),
      ...set.files.flatMap(outsideOf),
    ].filter(({ path }) => isMeant(path)),
    beside: [...new Set(services.flatMap((service) => localPathsOf(service, place)))].sort(),
  }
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
const localPathsOf = ({ text }: { readonly text: string }, place: string): readonly string[] =>
  text
    .split(place)
    .slice(1)
    .map((rest) => /^(?:\\x20|[^\s:,"'\\])*/.exec(rest)?.[0] ?? '')
    .filter((path) => path === '' || path.startsWith('/'))
    .map((path) => path.replaceAll('\\x20', ' ').replace(/^\/|\/+$/g, '') || '.')

/** Reports references to paths outside the directory, because only its contents are shipped. */
const outsideOf = ({ path, text }: QuadletFile): readonly QuadletProblem[] =>
  text.split('\n').flatMap((line, index): readonly QuadletProblem[] => {
    const [, named] =
      /^\s*(?:Volume|EnvironmentFile|Yaml|ConfigMap)\s*=\s*"?(\.\.(?:\/[^\s:"]*)?)(?:[\s:"]|$)/.exec(line) ?? []
    const message = `${named} lies outside the folder, and does not come along`
    const remedy = 'put it into the folder, or name a path of the machine'
    return named === undefined ? [] : [fileError('missing-file', path, index + 1, message, remedy)]
  })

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
    // Compare with the cluster's units only without errors: a refused file would be reported as removed.
    ...(problems.some(isError)
      ? []
      : checkAgainstClusterUnits(cluster, set.only === undefined ? set.name : undefined, services)),
    ...beside.flatMap((path) => {
      const remedy = 'put it there, or name a path of the machine'
      return found.has(path) ? [] : [problemOf(set, path, `${path} is not in the folder`, remedy)]
    }),
    ...[...found].flatMap(([path, file]) =>
      file.kind === 'unreadable' ? [problemOf(set, path, `${path} cannot come along: ${file.why}`, file.remedy)] : [],
    ),
  ]
  if (all.some(isError)) return { units: [], problems: all }
  const units = withFiles(set, services, found)
  return { units: colocate(units, set.only, set.only === undefined ? new Map() : cluster), problems: all }
}

const isError = ({ severity }: QuadletProblem): boolean => severity === 'error'

/**
 * Adds the unit that writes the referenced local files on the machine, and makes their users depend on it. A folder of
 * Quadlet files always gets that unit; a single Quadlet file only if it references local files.
 */
function withFiles(
  set: QuadletFileSet,
  services: readonly QuadletService[],
  found: ReadonlyMap<string, LocalFile>,
): readonly QuadletUnit[] {
  if (set.only !== undefined && found.size === 0) return services
  // Each instance of a template gets its own files unit, so that they can run on different machines.
  const name = `${set.name}-files${set.only?.includes('@.') === true ? '@' : ''}.service`
  const writer = {
    name,
    text: `[Unit]\nDescription=Files of ${set.name}\n\n${renderFileWriterService(placeOf(set), found)}`,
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
  if (set.only !== undefined) return [writer, ...units]
  return [writer, ...units].map((unit) => withLines(unit, 'Unit', [`${sourceDirectoryKey}=${set.name}`]))
}

/** Co-locates the units: one leader gets the requirements of all, and the others follow it with `MachineOf=`. */
function colocate(
  units: readonly QuadletUnit[],
  only: string | undefined,
  cluster: ClusterUnits,
): readonly QuadletUnit[] {
  const members = units.map((unit) => ({ unit, own: fleetLines(readOptionsOrEmpty(unit.text)) }))
  const names = units.map(({ name }) => name)
  const ofAll = [...new Set(members.flatMap(({ own }) => own))].filter((line) => !namesAny(line, names))
  // A dependency that already exists in the cluster keeps its placement: it may hold data or have other users.
  const shared = units.filter(({ name, path }) => path !== undefined && path !== only && cluster.has(name))
  // Candidates for the leader. A single Quadlet's file-writing unit is excluded: it is destroyed with that Quadlet.
  const free = units
    .filter(({ path }) => only === undefined || path !== undefined)
    .filter((unit) => !shared.includes(unit) || unitOptionValue(cluster.get(unit.name), 'Global') !== 'true')
  const first = (free.find((unit) => shared.includes(unit)) ?? free[0])?.name ?? ''
  const followed = unitOptionValue(cluster.get(first), 'MachineOf') ?? ''
  const leader = names.includes(followed) ? followed : first
  return members.map(({ unit, own }) => {
    const anew = unit.name === leader || ofAll.includes('Global=true') ? ofAll : [`MachineOf=${asPeer(leader)}`]
    const wanted = shared.includes(unit) ? fleetLines(cluster.get(unit.name)) : anew
    const missing = wanted.filter((line) => !own.includes(line))
    return withLines(unit, 'X-Fleet', missing)
  })
}

/** For a template, refers to the instance with the same name (`%i`). */
const asPeer = (unit: string): string => unit.replace('@.', '@%i.')

/** A problem with a referenced path, located at the first line that mentions it. */
function problemOf({ files }: QuadletFileSet, named: string, message: string, remedy: string): QuadletProblem {
  const [part = named] = named.split('/')
  const file = files.find(({ text }) => text.includes(part))
  const line = (file?.text ?? '').split('\n').findIndex((each) => each.includes(part)) + 1
  return fileError('missing-file', file?.path ?? named, Math.max(1, line), message, remedy)
}

const withLines = ({ name, path, text }: QuadletUnit, section: string, lines: readonly string[]): QuadletUnit => ({
  name,
  path,
  text: lines.length === 0 ? text : `${text.trimEnd()}\n\n[${section}]\n${lines.join('\n')}\n`,
})

/** The options of the [X-Fleet] section, as `Key=value` lines. */
const fleetLines = (options: readonly UnitOption[] = []): readonly string[] =>
  options.filter(({ section }) => section === 'X-Fleet').map(({ name, value }) => `${name}=${value}`)

/** Whether an [X-Fleet] line, such as `MachineOf=` or `Conflicts=`, matches one of the units. */
const namesAny = (line: string, units: readonly string[]): boolean =>
  line
    .slice(line.indexOf('=') + 1)
    .split(/\s+/)
    .some((pattern) => units.some((unit) => matchGlob(pattern, unit)))
