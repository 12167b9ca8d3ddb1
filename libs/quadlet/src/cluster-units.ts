/**
 * podman's Quadlet files as units of a cluster. What needs each other is kept on one machine, and files that lie beside them
 * and are named in them come along: a unit of their own writes them there.
 */
import { hasFleetUnitType, hashOptions, matchGlob, type UnitOption } from '@cluster/unit-file'
import { type FileBeside, filesService } from './files-unit.ts'
import { type ClusterUnits, folderKey, optionsOf, problemsInCluster, settingOf } from './in-cluster.ts'
import type { QuadletProblem } from './problem.ts'
import { type QuadletFile, type QuadletService, translateQuadlet } from './translate.ts'

export type QuadletSet = {
  /** Names the folder of its files on the machines: that of the folder here, or of the file that is started alone. */
  readonly name: string
  /** Quadlet files with their drop-ins, and units; paths from the folder. */
  readonly files: readonly QuadletFile[]
  /** The file that is meant, with those that it needs. Absent: the whole folder, which then stays together. */
  readonly only?: string | undefined
}

/** A unit, and the file here that it was made of; none for the one that writes the files. */
export type QuadletUnit = { readonly name: string; readonly text: string; readonly path?: string | undefined }

export type QuadletDraft = {
  readonly set: QuadletSet
  /** What others need comes first. */
  readonly services: readonly QuadletService[]
  readonly problems: readonly QuadletProblem[]
  /** Paths from the folder that the services name: files and folders. `.` is the folder itself. */
  readonly beside: readonly string[]
}

const placeOf = ({ name }: QuadletSet): string => `/var/lib/fleet/files/${name}`

/** The services of the set, and what has to lie beside its files. The oldest podman that they run on is that of Debian 12. */
export function draftQuadlet(set: QuadletSet): QuadletDraft {
  const place = placeOf(set)
  const fromFolder = (path: string): string => path.slice(place.length + 1)
  const files = set.files.map(({ path, text }) => ({ path: `${place}/${path}`, text }))
  const translated = translateQuadlet(files, { oldestPodman: '4.3' })
  const units = set.files.filter(({ path }) => hasFleetUnitType(path) && !path.includes('.d/'))
  const all = [
    ...translated.services.map((service) => ({ ...service, path: fromFolder(service.path) })),
    ...units.map(({ path, text }) => ({ name: path.slice(path.lastIndexOf('/') + 1), text, path, needs: [] })),
  ]
  const services = neededFirst(all, set.only)
  const twice = units.filter((unit) => translated.services.some(({ name }) => unit.path === name))
  const paths = new Set([...services.map(({ path }) => path), ...(set.only === undefined ? [] : [set.only])])
  const isMeant = (path: string): boolean =>
    set.only === undefined || paths.has(path) || paths.has(path.replace(/\.d\/[^/]*$/, ''))
  return {
    set,
    services,
    problems: [
      ...translated.problems.map((problem) => ({ ...problem, path: fromFolder(problem.path) })),
      ...twice.map(
        ({ path }): QuadletProblem => ({
          ...{ severity: 'error', kind: 'duplicate-service', path, line: 1 },
          ...{ message: 'a Quadlet file makes a unit of the same name', remedy: 'rename one of the two files' },
        }),
      ),
      ...set.files.flatMap(outsideOf),
    ].filter(({ path }) => isMeant(path)),
    beside: [...new Set(services.flatMap((service) => besideOf(service, place)))].sort(),
  }
}

/** The services, or one of them with what it needs and starts; each behind its volumes, networks, images and pod. */
function neededFirst(all: readonly QuadletService[], only: string | undefined): readonly QuadletService[] {
  const byName = new Map(all.map((service) => [service.name, service]))
  const ordered = new Set<QuadletService>()
  const entered = new Set<string>()
  const visit = ({ name }: { readonly name: string }): void => {
    const service = byName.get(name)
    if (service === undefined || entered.has(name)) return
    entered.add(name)
    for (const needed of [...service.needs].sort()) visit({ name: needed })
    ordered.add(service)
  }
  for (const service of all) if (only === undefined || service.path === only) visit(service)
  // The set grows while it is walked.
  for (const { text } of ordered) {
    const starts = optionsOf(text).filter(({ name }) => /^(?:Requires|Requisite|BindsTo|Wants|Upholds)$/.test(name))
    for (const name of starts.flatMap(({ value }) => value.split(/\s+/))) visit({ name })
  }
  return [...ordered]
}

/** What a service names of the folder. Blanks in paths are written as `\x20`. */
const besideOf = ({ text }: { readonly text: string }, place: string): readonly string[] =>
  text
    .split(place)
    .slice(1)
    .map((rest) => /^(?:\\x20|[^\s:,"'\\])*/.exec(rest)?.[0] ?? '')
    .filter((path) => path === '' || path.startsWith('/'))
    .map((path) => path.replaceAll('\\x20', ' ').replace(/^\/|\/+$/g, '') || '.')

/** Lines that name something beside the folder: only what is in it comes along. */
const outsideOf = ({ path, text }: QuadletFile): readonly QuadletProblem[] =>
  text.split('\n').flatMap((line, index): readonly QuadletProblem[] => {
    const [, named] =
      /^\s*(?:Volume|EnvironmentFile|Yaml|ConfigMap)\s*=\s*"?(\.\.(?:\/[^\s:"]*)?)(?:[\s:"]|$)/.exec(line) ?? []
    const message = `${named} lies outside the folder, and does not come along`
    const remedy = 'put it into the folder, or name a path of the machine'
    return named === undefined
      ? []
      : [{ severity: 'error', kind: 'missing-file', path, line: index + 1, message, remedy }]
  })

/**
 * The units as a cluster takes them, and what is wrong. With an error there are none.
 *
 * @param found what lies beside the files, by path from the folder
 * @param cluster what is there already: a file alone goes to the volumes and networks that it shares with others
 */
export function finishQuadlet(
  { set, services, problems, beside }: QuadletDraft,
  found: ReadonlyMap<string, FileBeside>,
  cluster: ClusterUnits = new Map(),
): { readonly units: readonly QuadletUnit[]; readonly problems: readonly QuadletProblem[] } {
  const all = [
    ...problems,
    // The file of a service that is refused has not left the folder.
    ...(problems.some(isError)
      ? []
      : problemsInCluster(cluster, set.only === undefined ? set.name : undefined, services)),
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
  return { units: together(units, set.only, set.only === undefined ? new Map() : cluster), problems: all }
}

const isError = ({ severity }: QuadletProblem): boolean => severity === 'error'

/** The services, behind the unit that writes their files. A folder always has one. */
function withFiles(
  set: QuadletSet,
  services: readonly QuadletService[],
  found: ReadonlyMap<string, FileBeside>,
): readonly QuadletUnit[] {
  if (set.only !== undefined && found.size === 0) return services
  // Each instance of a template has its own, so that they can run on different machines.
  const name = `${set.name}-files${set.only?.includes('@.') === true ? '@' : ''}.service`
  const writer = { name, text: `[Unit]\nDescription=Files of ${set.name}\n\n${filesService(placeOf(set), found)}` }
  // With other files a unit has another text, so `start --replace` starts it anew and waits for it.
  const version = `X-Files=${hashOptions(optionsOf(writer.text))}`
  const users = new Set<string>()
  const units = services.map((service) => {
    // A container also starts anew with the files that its image is built of.
    if (besideOf(service, placeOf(set)).length === 0 && !service.needs.some((need) => users.has(need))) return service
    users.add(service.name)
    return withLines(service, 'Unit', [`Requires=${asPeer(name)}`, `After=${asPeer(name)}`, version])
  })
  if (set.only !== undefined) return [writer, ...units]
  return [writer, ...units].map((unit) => withLines(unit, 'Unit', [`${folderKey}=${set.name}`]))
}

/** One unit is placed and the others follow it: so it has to go where all of them can run. */
function together(
  units: readonly QuadletUnit[],
  only: string | undefined,
  cluster: ClusterUnits,
): readonly QuadletUnit[] {
  const members = units.map((unit) => ({ unit, own: fleetLines(optionsOf(unit.text)) }))
  const names = units.map(({ name }) => name)
  const ofAll = [...new Set(members.flatMap(({ own }) => own))].filter((line) => !namesAny(line, names))
  // What the file needs and the cluster has stays where it is: it may hold data, and others may use it.
  const shared = units.filter(({ name, path }) => path !== undefined && path !== only && cluster.has(name))
  // The files of a file alone go when it is destroyed, so nothing may follow them.
  const free = units
    .filter(({ path }) => only === undefined || path !== undefined)
    .filter((unit) => !shared.includes(unit) || settingOf(cluster.get(unit.name), 'Global') !== 'true')
  const first = (free.find((unit) => shared.includes(unit)) ?? free[0])?.name ?? ''
  const followed = settingOf(cluster.get(first), 'MachineOf') ?? ''
  const leader = names.includes(followed) ? followed : first
  return members.map(({ unit, own }) => {
    const anew = unit.name === leader || ofAll.includes('Global=true') ? ofAll : [`MachineOf=${asPeer(leader)}`]
    const wanted = shared.includes(unit) ? fleetLines(cluster.get(unit.name)) : anew
    return withLines(
      unit,
      'X-Fleet',
      wanted.filter((line) => !own.includes(line)),
    )
  })
}

/** An instance goes with the same instance of another template. */
const asPeer = (unit: string): string => unit.replace('@.', '@%i.')

/** Of a path that a file names, with the line that does. */
function problemOf({ files }: QuadletSet, named: string, message: string, remedy: string): QuadletProblem {
  const [part = named] = named.split('/')
  const file = files.find(({ text }) => text.includes(part))
  const line = (file?.text ?? '').split('\n').findIndex((each) => each.includes(part)) + 1
  return {
    severity: 'error',
    kind: 'missing-file',
    path: file?.path ?? named,
    line: Math.max(1, line),
    message,
    remedy,
  }
}

const withLines = ({ name, path, text }: QuadletUnit, section: string, lines: readonly string[]): QuadletUnit => ({
  name,
  path,
  text: lines.length === 0 ? text : `${text.trimEnd()}\n\n[${section}]\n${lines.join('\n')}\n`,
})

/** The lines of [X-Fleet]. */
const fleetLines = (options: readonly UnitOption[] = []): readonly string[] =>
  options.filter(({ section }) => section === 'X-Fleet').map(({ name, value }) => `${name}=${value}`)

/** Whether the value of a line stands for one of the units: as a peer, or as one to be kept away from. */
const namesAny = (line: string, units: readonly string[]): boolean =>
  line
    .slice(line.indexOf('=') + 1)
    .split(/\s+/)
    .some((pattern) => units.some((unit) => matchGlob(pattern, unit)))
