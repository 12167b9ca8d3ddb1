/**
 * Decides which units of an application share a machine, and which run on all. A plain unit is placed together with
 * the units that it needs. Quadlet files were written for one machine, so they share a machine unless they ask for
 * more.
 */

import { SetMultimap } from '@cluster/prelude'
import { dataOverlaps } from '@cluster/scheduler/internal'
import type { QuadletFile } from '@cluster/unit-file'
import {
  asPeer,
  type ClusterUnits,
  checkColocation,
  colocationLines,
  containerNameAsPort,
  describeUnit,
  findMainCommands,
  findStickyUnits,
  hasFleetKey,
  type InstanceLimit,
  isQuadletFile,
  isResourceUnit,
  matchGlob,
  parseFleetName,
  readFleetSettings,
  readOptionsOrEmpty,
  readRequirements,
  stickyLines,
  triggeredUnitName,
  unitsNamedBy,
  usesSource,
} from '@cluster/unit-file/internal'
import { groupOf } from '../steps.ts'
import { type Draft, isInstantiated, withFirstCommands, withLines } from './draft.ts'
import { errorAt, type LineFinder, type SourceProblem, warningAt } from './problem.ts'
import { areStoredCompanions, createSharerFinder } from './shared-data.ts'

/** A draft with its placement and `Sticky=` lines. */
export type PlacedDraft = Draft & {
  /** The groups that share the unit's machine, including the unit's own group. */
  readonly companions: readonly string[]
  /** The unit is sticky for data of its own, and not only as the primary of its companions. */
  readonly staysWithData: boolean
  /** The unit cannot leave its machine, because it or a companion has data there. */
  readonly isAnchored: boolean
}

type PlacementContext = {
  /** The name of the directory's home unit; absent for a single file. */
  readonly homeUnit: string | undefined
  readonly cluster: ClusterUnits
  readonly sources: readonly QuadletFile[]
  readonly lineOf: LineFinder
  readonly problems: SourceProblem[]
}

/** The draft that stands for each group: its template, or else its first instance. */
type Groups = ReadonlyMap<string, Draft>

export function placeDrafts(given: readonly Draft[], context: PlacementContext): readonly PlacedDraft[] {
  const drafts = inlineInstanceResources(given)
  const instances = Map.groupBy(drafts, ({ name }) => groupOf(name))
  const groups: Groups = new Map(
    Array.from(instances, ([name, all]) => {
      const main = all.find((each) => each.name === name) ?? all.reduce((first) => first)
      return [name, { ...main, name, needs: all.flatMap(({ needs }) => needs) }]
    }),
  )
  const global = findGlobalGroups(groups, context)
  const withData = findStickyUnits([...groups.values()])
  const sets = joinQuadletDirectory(findCompanions(groups, global, context.cluster), groups, context)
  const placed = [
    ...Array.from(global, (name): GroupPlacement => ({ ...unplaced, name, lines: globalLines(name, groups) })),
    ...sets.flatMap((tied) => placeTogether(tied, groups, withData, context)),
  ]
  return placed.flatMap(({ name, lines, sticky, losesPin, ...facts }) =>
    (instances.get(name) ?? sets.flat().filter((added) => added.name === name)).map((written): PlacedDraft => {
      const draft = losesPin ? withoutPin(written) : written
      // An instance with a file of its own may differ from its template in its data and in `Sticky=`.
      const isOwn = draft.name !== name && !global.has(name) && (sticky.length === 0 || hasFleetKey(draft, 'Sticky'))
      if (!isOwn) return { ...withLines(draft, 'X-Fleet', [...lines, ...sticky]), ...facts }
      const staysWithData = findStickyUnits([draft]).size > 0
      const own = stickyLines([draft], draft.name).get(draft.name) ?? []
      const isAnchored = staysWithData || facts.isAnchored
      return { ...withLines(draft, 'X-Fleet', [...lines, ...own]), ...facts, staysWithData, isAnchored }
    }),
  )
}

/** The facts of a group, and the lines that all its instances get. */
type GroupPlacement = Omit<PlacedDraft, keyof Draft> & {
  readonly name: string
  readonly lines: readonly string[]
  readonly sticky: readonly string[]
  /** `MachineOf=` takes the place of the unit's `MachineID=`, which the primary has too. */
  readonly losesPin?: boolean
}

const unplaced = { sticky: [], companions: [], staysWithData: false, isAnchored: false } as const

function placeTogether(
  tied: readonly Draft[],
  groups: Groups,
  withData: ReadonlySet<string>,
  context: PlacementContext,
): readonly GroupPlacement[] {
  const { sources, problems } = context
  const units = tied.map((unit) => withLines(unit, 'X-Fleet', instancePeerLines(unit, groups)))
  const companions = units.map(({ name }) => name)
  const primary = choosePrimary(units, withData, context)
  const [placement, sticky] = [colocationLines(units, primary), stickyLines(units, primary)]
  const unpinned = findPinnedSharers(units, primary)
  // Plain units that the user has tied keep their text, so that taking them over restarts nothing.
  const isTiedByUser =
    unpinned.length === 0 &&
    units.every(({ name, path }) => !isQuadletFile(path) && (name === primary || placement.get(name)?.length === 0))
  problems.push(...checkColocation(units, sources), ...warnOfTiedTemplates(units, primary))
  return tied.map((unit) => ({
    name: unit.name,
    lines: [
      ...instancePeerLines(unit, groups),
      ...(isTiedByUser ? [] : (placement.get(unit.name) ?? [])),
      ...(unpinned.includes(unit.name) ? [`MachineOf=${primary}`] : []),
      ...sharedRuleLines(unit, units, primary),
      ...(unit.name === primary ? companionPortLines(units.filter(({ name }) => name !== primary)) : []),
    ],
    sticky: sticky.get(unit.name) ?? [],
    losesPin: unpinned.includes(unit.name),
    companions,
    staysWithData: withData.has(unit.name),
    isAnchored: companions.some((name) => withData.has(name)),
  }))
}

/**
 * The followers with `MachineID=` that write the same data as another unit. An agent lets only units that are tied by
 * `MachineOf=` share data, and fleet forbids the two keys in one unit.
 */
function findPinnedSharers(units: readonly Draft[], primary: string): readonly string[] {
  const keysOf = (unit: Draft): readonly string[] => describeUnit(unit).data.keys
  const sharesData = (unit: Draft): boolean =>
    units.some(
      (other) => other !== unit && keysOf(other).some((key) => keysOf(unit).some((own) => dataOverlaps(own, key))),
    )
  return units
    .filter(({ name }) => name !== primary && !isInstantiated(name) && !isInstantiated(primary))
    .filter((unit) => readRequirements(unit.name, unit.options).machineId !== undefined && sharesData(unit))
    .map(({ name }) => name)
}

const withoutPin = (draft: Draft): Draft => ({
  ...draft,
  options: draft.options.filter(({ section, name }) => section !== 'X-Fleet' || !/Machine(?:Boot)?ID$/.test(name)),
})

/**
 * The primary is placed first, and before its followers exist. So the primary gets the followers' highest
 * `PlacementPriority=` and lowest `MaxPer=`. A follower without a priority also gets the highest priority, because its
 * companions may not start without it.
 */
function sharedRuleLines(unit: Draft, all: readonly Draft[], primary: string): readonly string[] {
  const own = readFleetSettings(unit.name, unit.options)
  const settings = all.map(({ name, options }) => readFleetSettings(name, options))
  const highest = Math.max(...settings.map(({ priority = 0 }) => priority))
  const isRaised = highest > (own.priority ?? 0) && (own.priority === undefined || unit.name === primary)
  const limits = new Map<string, number>()
  for (const [key, limit] of settings.flatMap(({ maxPer }) => Object.entries(maxPer)))
    limits.set(key, Math.min(limit, limits.get(key) ?? limit))
  const lowered =
    unit.name === primary && primary.includes('@')
      ? [...limits].filter(([key, limit]) => own.maxPer[key] !== limit)
      : []
  return [
    ...(isRaised && highest > 0 ? [`PlacementPriority=${highest}`] : []),
    ...lowered.map(([key, limit]) => `MaxPer=${key}=${limit}`),
  ]
}

/**
 * Lets each instance create its own volume or network (`data@.volume`) before it starts. As separate units, the volumes
 * and networks would need the same count of instances after every `scale`.
 */
function inlineInstanceResources(drafts: readonly Draft[]): readonly Draft[] {
  const needed = new Set(drafts.flatMap(({ name, needs }) => (isInstantiated(name) ? needs : [])))
  const inlined = drafts.filter(
    ({ name, path, needs }) => /@\.(?:volume|network)$/.test(path) && needed.has(name) && needs.length === 0,
  )
  return drafts
    .filter((draft) => !inlined.includes(draft))
    .map((draft) => {
      const own = inlined.filter(({ name }) => draft.needs.includes(name))
      const isOwn = (unit: string): boolean => own.some(({ name }) => name === unit)
      const commands = own.flatMap(({ options }) => findMainCommands(options))
      const options = draft.options.filter(({ section, value }) => section !== 'Unit' || !isOwn(value))
      return withFirstCommands({ ...draft, options, needs: draft.needs.filter((name) => !isOwn(name)) }, commands)
    })
}

/** The units that systemd must find on the machine of this one. */
const requiredBy = (unit: Draft): readonly string[] => [
  ...unit.needs,
  ...unitsNamedBy(unit, /^(?:Requires|Requisite|BindsTo|JoinsNamespaceOf)$/),
  ...[triggeredUnitName(unit.name, unit.options) ?? []].flat(),
]

/** Like `start web.container`, a Quadlet file also brings what it only wants. */
const usedBy = (unit: Draft): readonly string[] => [
  ...requiredBy(unit),
  ...unitsNamedBy(
    unit,
    isQuadletFile(unit.path) ? /^(?:Wants|Upholds|OnFailure|OnSuccess)$/ : /^On(?:Failure|Success)$/,
  ),
]

const isGlobal = ({ name, options }: Draft): boolean => readRequirements(name, options).global

/** The first part of the path, if that subdirectory holds Quadlet files. */
function quadletDirectoryOf({ path }: Draft, groups: Groups): string | undefined {
  const directory = path.slice(0, path.indexOf('/') + 1)
  const hasQuadlet = [...groups.values()].some((each) => each.path.startsWith(directory) && isQuadletFile(each.path))
  return directory !== '' && hasQuadlet ? directory : undefined
}

/** The groups that say `Global=true`, the networks and images of templates, and what these need. */
function findGlobalGroups(groups: Groups, { problems, lineOf }: PlacementContext): ReadonlySet<string> {
  const all = [...groups.values()]
  const directories = new Set(all.filter(isGlobal).flatMap((unit) => quadletDirectoryOf(unit, groups) ?? []))
  const global = new Set(
    all.filter((unit) => isGlobal(unit) || [...directories].some((each) => unit.path.startsWith(each))),
  )
  for (const unit of all) {
    if (!isInstantiated(unit.name) || quadletDirectoryOf(unit, groups) !== undefined) continue
    for (const used of usedBy(unit).flatMap((name) => groups.get(name) ?? []))
      if (/[^@]\.(?:network|image|build|artifact)$/.test(used.path)) global.add(used)
  }
  // `global` grows during the loop.
  for (const unit of global) {
    const triggerOf = (each: Draft) => triggeredUnitName(each.name, each.options)
    for (const other of all) {
      const isTriggerPair = triggerOf(unit) === other.name || triggerOf(other) === unit.name
      const isInPod = unit.path.endsWith('.pod') && other.needs.includes(unit.name)
      if (isTriggerPair || isInPod || (isResourceUnit(other) && usedBy(unit).includes(other.name))) global.add(other)
    }
  }
  for (const unit of global) {
    for (const other of requiredBy(unit).flatMap((name) => groups.get(name) ?? [])) {
      if (global.has(other)) continue
      const message = `${unit.name} runs on every machine and requires ${other.name}, which runs on one`
      const remedy = `write StartAfter=${other.name} in [X-Fleet] instead, or Global=true in ${other.path}`
      problems.push(errorAt(lineOf(unit, other.name.replace(/\w+$/, '')), message, remedy))
    }
  }
  return new Set(Array.from(global, ({ name }) => name))
}

/** Makes a unit global, on the machines whose metadata allows one of its users: others may have no podman. */
function globalLines(name: string, groups: Groups): readonly string[] {
  const unit = groups.get(name)
  if (unit === undefined || isGlobal(unit)) return []
  const users = [...groups.values()].filter(
    (user) => usedBy(user).includes(name) || (usedBy(unit).includes(user.name) && isGlobal(user)),
  )
  const [first, ...others] = users.map(({ options }) => readRequirements('', options).metadata)
  const labels = users.map(({ options }) => readFleetSettings('', options).machineLabels)
  const common = (labels[0] ?? []).filter((pair) => !pair.includes('%') && labels.every((own) => own.includes(pair)))
  const pairs = [...(first ?? [])].flatMap(([key, own]) => {
    const values = [...new Set([own, ...others.map((metadata) => metadata.get(key) ?? ['%'])].flat())]
    return values.some((value) => value.includes('%')) ? [] : values.map((value) => `${key}=${value}`)
  })
  const toLine = (key: string) => (pair: string) => `${key}=${/\s/.test(pair) ? `"${pair}"` : pair}`
  return ['Global=true', ...pairs.map(toLine('MachineMetadata')), ...common.map(toLine('MachineLabel'))]
}

/** Splits the groups that are not global into sets that must share a machine. */
function findCompanions(
  groups: Groups,
  global: ReadonlySet<string>,
  cluster: ClusterUnits,
): readonly (readonly Draft[])[] {
  const local = [...groups.values()].filter(({ name }) => !global.has(name))
  const sharersOf = createSharerFinder(local, cluster)
  /** Units are tied if they have a key in common. */
  const keysOf = (unit: Draft): readonly string[] => {
    const used = [...usedBy(unit), ...unitsNamedBy(unit, /^(?:X-Condition)?MachineOf$/)].flatMap(
      (name) => groups.get(name) ?? [],
    )
    // Containers find each other by name only on one machine, also if a template has made their network global.
    const isTie = (other: Draft): boolean =>
      !global.has(other.name) || (other.path.endsWith('.network') && !isGlobal(other) && !isInstantiated(unit.name))
    const directory = quadletDirectoryOf(unit, groups)
    return [
      unit.name,
      ...used.filter(isTie).map(({ name }) => name),
      ...(directory === undefined ? [] : [directory]),
      ...sharedData(unit, local),
      ...sharersOf(unit),
    ]
  }
  const keys = new Map(local.map((unit) => [unit, keysOf(unit)]))
  const byKey = new SetMultimap<string, Draft>()
  for (const [unit, own] of keys) for (const key of own) byKey.add(key, unit)
  const seen = new Set<Draft>()
  return local.flatMap((start) => {
    if (seen.has(start)) return []
    const tied = new Set([start])
    for (const unit of tied) for (const key of keys.get(unit) ?? []) for (const other of byKey.get(key)) tied.add(other)
    for (const unit of tied) seen.add(unit)
    return [local.filter((unit) => tied.has(unit))]
  })
}

/**
 * Joins the sets of a directory with Quadlet files, because containers also depend on each other in ways that no line
 * shows, such as by `Network=host`. Templates, their followers and units with `StartAfter=` stay apart.
 */
function joinQuadletDirectory(sets: readonly (readonly Draft[])[], groups: Groups, context: PlacementContext) {
  const isForOneMachine = (unit: Draft): boolean =>
    ![unit.name, ...requiredBy(unit), ...unitsNamedBy(unit, /MachineOf$/)].some(isInstantiated) &&
    !hasFleetKey(unit, 'StartAfter') &&
    (!unit.path.includes('/') || quadletDirectoryOf(unit, groups) !== undefined)
  const wanted = sets.filter((set) => set.some(isForOneMachine))
  const parts = wanted.flat().some((unit) => isQuadletFile(unit.path)) ? withoutSpreadSets(wanted, context) : []
  const joined = parts.flat()
  const path = joined.find((unit) => isQuadletFile(unit.path))?.path
  if (path === undefined) return sets
  const avoidsAnother = (unit: Draft): boolean =>
    readRequirements(unit.name, unit.options).conflicts.some((pattern) =>
      joined.some((other) => other !== unit && matchGlob(pattern, other.name)),
    )
  const apart = checkColocation(joined, context.sources)[0] ?? joined.find(avoidsAnother)
  if (apart === undefined || parts.length === 1)
    return [[...joined, ...homeDrafts(joined, path, context)], ...sets.filter((set) => !parts.includes(set))]
  const message = 'this unit cannot share a machine with all the others, so each file is placed by itself'
  const remedy = 'tie the containers that need each other with MachineOf='
  context.problems.push(warningAt({ line: 1, ...apart }, message, remedy))
  return sets
}

/**
 * The sets that may be joined. Two sets with homes of their own may be on different machines, and joining them would
 * separate one set from its data.
 */
function withoutSpreadSets(
  sets: readonly (readonly Draft[])[],
  { homeUnit = '', cluster, problems }: PlacementContext,
) {
  const stickyOf = (set: readonly Draft[]) =>
    set.find(({ name }) => readFleetSettings(name, cluster.get(name) ?? []).sticky === true)
  const sticky = sets.flatMap((set) => stickyOf(set) ?? [])
  const anchor = cluster.has(homeUnit) ? homeUnit : (sticky[0]?.name ?? '')
  const spread = sticky.filter(({ name }) => !areStoredCompanions(anchor, name, cluster))
  for (const { name, path } of spread) {
    const message = `${name} already has its data on a machine, so it does not join the machine of ${anchor}`
    const remedy = `to run the two units together, bring their data to one machine with "fleetctl move", and add MachineOf=`
    problems.push(warningAt({ path, line: 1 }, message, remedy))
  }
  if (spread.length > 0 && !cluster.has(homeUnit)) return []
  return sets.filter((set) => !spread.some((unit) => set.includes(unit)))
}

/** The home unit, for a directory that has data or had some. */
function homeDrafts(units: readonly Draft[], path: string, { homeUnit, cluster }: PlacementContext): readonly Draft[] {
  const hasData = findStickyUnits(units).size > 0
  if (homeUnit === undefined || !(hasData || cluster.has(homeUnit))) return []
  const draft = { name: homeUnit, path, needs: [], options: readOptionsOrEmpty(homeUnitText) }
  return [withLines(draft, 'X-Fleet', hasData ? ['Sticky=true'] : [])]
}

const homeUnitText = `[Unit]
Description=Keeps the containers of an application on the machine that has their data
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
[X-Fleet]
MinReadySec=0
AutoRollback=no
`

/** The named volumes and paths that another container writes and this one mounts, as keys of that container. */
function sharedData(unit: Draft, all: readonly Draft[]): readonly string[] {
  if (!isQuadletFile(unit.path)) return []
  // Files below /etc are usually each machine's own.
  const isMounted = (source: string): boolean => !/%|^\/etc\//.test(source) && usesSource(unit.options, source)
  return all
    .filter((other) => other !== unit && isQuadletFile(other.path) && findStickyUnits([other]).size > 0)
    .filter((other) =>
      describeUnit(other).data.declared.some(({ source }) => source !== undefined && isMounted(source)),
    )
    .map(({ name }) => name)
}

/** A unit that requires one instance of a template follows that instance, and leaves the others alone. */
const instancePeerLines = (unit: Draft, groups: Groups): readonly string[] =>
  requiredBy(unit)
    .filter((name) => parseFleetName(name)?.isInstance === true && groupOf(name) !== unit.name)
    .filter((name) => [groups.get(groupOf(name)) ?? []].flat().some((template) => !isGlobal(template)))
    .filter((name) => !unitsNamedBy(unit, /MachineOf$/).includes(name))
    .map((name) => `MachineOf=${name}`)

/**
 * Chooses the primary: the unit that its companions follow. A unit that is already the primary in the cluster keeps
 * that role, because a new primary could be placed away from the companions' data. Otherwise the primary is a unit that
 * starts first, because the followers are not placed before the primary exists.
 */
function choosePrimary(
  units: readonly Draft[],
  withData: ReadonlySet<string>,
  { cluster, homeUnit }: PlacementContext,
): string {
  const names = new Set(units.flatMap(({ name }) => [name, asPeer(name)]))
  const follows = (options: Draft['options']) => readRequirements('', options).machineOf.some((peer) => names.has(peer))
  const rankOf = (unit: Draft): string => {
    const stored = [...cluster].find(([name]) => groupOf(name) === unit.name)?.[1]
    const drawbacks = [
      isInstantiated(unit.name),
      follows(unit.options),
      stored === undefined || follows(stored),
      // The home unit takes over from a primary that is removed. A new home unit is a follower, because it has no
      // requirements by which to choose a machine.
      cluster.has(homeUnit ?? '') ? unit.name !== homeUnit : unit.name === homeUnit,
      // Among several former primaries, prefer the one with a home, because it cannot move to the others.
      stored !== undefined && !follows(stored) && !readFleetSettings(unit.name, stored).sticky,
      triggeredUnitName(unit.name, unit.options) !== undefined,
      unitsNamedBy(unit, /^(?:After|StartAfter)$/).some((name) => names.has(name)),
      !withData.has(unit.name),
    ]
    return drawbacks.map(Number).join('')
  }
  const [best = ''] = units.map((unit) => `${rankOf(unit)} ${unit.name}`).sort()
  return best.slice(best.indexOf(' ') + 1)
}

/**
 * The primary is placed before its followers exist, so it names their fixed ports and container names for the
 * scheduler.
 */
function companionPortLines(followers: readonly Draft[]): readonly string[] {
  const ports = followers.flatMap(({ name, options }) => [
    ...readFleetSettings(name, options).ports.flatMap(({ port, protocol }) =>
      port === 'auto' ? [] : `${port}/${protocol}`,
    ),
    ...describeUnit({ name, options }).publishedPorts,
    ...describeUnit({ name, options }).containerNames.map(containerNameAsPort),
  ])
  return ports.length === 0 ? [] : [`CompanionPorts=${[...new Set(ports)].sort().join(' ')}`]
}

function warnOfTiedTemplates(units: readonly Draft[], primary: string): readonly SourceProblem[] {
  return units
    .filter((unit) => isInstantiated(unit.name) && !isInstantiated(primary) && !isResourceUnit(unit))
    .filter((unit) => unitsNamedBy(unit, /MachineOf$/).length === 0 && !isTriggeredOrTrigger(unit, units))
    .filter(({ name, options }) => !mayAllBeUnavailable(readFleetSettings(name, options).maxUnavailable))
    .map(({ name, path }) => {
      const remedy =
        'to spread the instances, use StartAfter= instead of Requires=, share no volume, and keep the file at the top of the directory'
      return warningAt({ path, line: 1 }, `all instances of ${name} run on the machine of ${primary}`, remedy)
    })
}

const mayAllBeUnavailable = (budget: InstanceLimit | undefined): boolean =>
  budget !== undefined && 'percent' in budget && budget.percent === 100

const isTriggeredOrTrigger = (unit: Draft, units: readonly Draft[]): boolean =>
  units.some(({ name, options }) => {
    const started = triggeredUnitName(name, options)
    return started !== undefined && (name === unit.name || groupOf(started) === unit.name)
  })
