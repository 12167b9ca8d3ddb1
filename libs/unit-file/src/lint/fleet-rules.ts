/** Lint rules for units in a cluster: UF112 to UF118, UF130, UF141 to UF143. Rules: docs/rules/fleet.md §2.5 to §2.8; fleet 1.0. */

import { defaultGraceMs, findNamedContainer, isStopTimeoutKey, stopTimeoutToGraceMs } from '../fleet/at-most-one.ts'
import { checkRequirements } from '../fleet/check-requirements.ts'
import { checkTimer, readTimerTriggers } from '../fleet/check-timer.ts'
import { knownFleetKeys } from '../fleet/fleet-options.ts'
import { matchGlob } from '../fleet/go-glob.ts'
import { blockToUnitOption } from '../fleet/read-options.ts'
import { checkUnitSize } from '../fleet/read-unit.ts'
import { hasAtMostOne, readRequirements } from '../fleet/requirements.ts'
import { isUnitName, templateOf } from '../names/unit-name.ts'
import type { AssignmentBlock } from '../syntax/source.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'
import { typeSpecificSectionName } from '../systemd/read-systemd.ts'
import { containerRunOptionValue, findContainerRunCommands } from '../values/container-run.ts'
import { findTriggeredUnit, hasUnitOrTemplate } from './dependency-rules.ts'
import type { CrossUnitFinding, LintTargetFacts, RuleFinding } from './finding.ts'
import {
  dependencyNames,
  execAssignments,
  isSettingTrue,
  type LintedFile,
  type LintedUnit,
  lastAssignment,
  lastSectionHeader,
  mainFileAndDropIns,
  serviceTypeOf,
} from './linted-unit.ts'
import { dependsOn } from './order.ts'
import {
  createFix,
  createReplacementFix,
  insertBelow,
  keyRange,
  startOfFile,
  valueLocation,
  valueRange,
} from './ranges.ts'
import type { LintedUnitSet, LintRules } from './rule.ts'
import { suggestWord } from './suggest-word.ts'

/** An assignment, and its file. */
type Requirement = { readonly block: AssignmentBlock; readonly path: string }

/** The assignments of the files that would be submitted, in any section. */
const submittedAssignments = (unit: LintedUnit): readonly Requirement[] =>
  clusterFilesOf(unit).flatMap(({ source, path }) =>
    source.blocks.flatMap((block) => (block.kind === 'assignment' ? { block, path } : [])),
  )

/** A unit's [X-Fleet] assignments, including those in drop-ins. */
const requirementsIn = (unit: LintedUnit): readonly Requirement[] =>
  submittedAssignments(unit).filter(({ block }) => block.section === 'X-Fleet')

/** The options that would be submitted, each with its assignment. */
export const submittedOptions = (unit: LintedUnit): ReadonlyMap<UnitOption, Requirement> =>
  new Map(submittedAssignments(unit).flatMap((found) => optionsOf([found]).map((option) => [option, found] as const)))

/** The files that would be submitted: none for a unit that is installed on a host, or that has only drop-ins. */
const clusterFilesOf = (unit: LintedUnit): readonly LintedFile[] =>
  unit.main?.isInstalled === false ? mainFileAndDropIns(unit) : []

const optionsOf = (requirements: readonly Requirement[]): readonly UnitOption[] =>
  requirements.flatMap(({ block }) => blockToUnitOption(block) ?? [])

/** The [X-Fleet] options of a unit. */
export const unitXFleetOptions = (unit: LintedUnit): readonly UnitOption[] => optionsOf(requirementsIn(unit))

function* requirements(unit: LintedUnit): Iterable<RuleFinding> {
  if (requirementsIn(unit).length === 0) return
  const all = submittedOptions(unit)
  for (const { kind, severity, option, message, remedy } of checkRequirements(unit.name, [...all.keys()])) {
    const found = all.get(option)
    if (found === undefined) continue
    const { block, path } = found
    const nearest = kind === 'unknown-key' ? suggestWord(option.name, knownFleetKeys) : undefined
    const range = kind === 'unknown-key' ? keyRange(block) : valueRange(block)
    yield {
      id: 'UF112',
      range,
      path,
      message,
      remedy: nearest === undefined ? remedy : `write ${nearest}=`,
      severity: severity === 'warning' && kind !== 'unknown-key' ? severity : undefined,
      fix: createReplacementFix(range, nearest, '='),
    }
  }
}

function* sizes(unit: LintedUnit): Iterable<RuleFinding> {
  const files = clusterFilesOf(unit)
  // Skip the exact size check for files far below the limit.
  if (files.reduce((sum, { text }) => sum + text.length, 0) < 200_000) return
  const options = files.flatMap(({ source }) => source.blocks.flatMap((block) => blockToUnitOption(block) ?? []))
  for (const { message, remedy } of checkUnitSize(unit.name, renderOptions(options))) {
    yield { id: 'UF016', range: startOfFile, message, remedy }
  }
}

/** Also with a path, with one of systemd's prefixes, or in a shell script. */
const callsSystemdRun = /(?<![\w.]-?)systemd-run(?![\w./-])/

function* atMostOne(unit: LintedUnit): Iterable<RuleFinding> {
  const name = unit.loadedName ?? unit.name
  const setting = requirementsIn(unit).findLast(({ block }) => block.key === 'AtMostOne')
  if (setting === undefined || !hasAtMostOne(name, unitXFleetOptions(unit))) return
  if (unit.type !== 'service') {
    const message = `AtMostOne= stops ${unit.name}, but does not stop a service that this unit starts, or a service that uses this unit`
    yield { id: 'UF130', ...valueLocation(setting), message, remedy: 'write AtMostOne=true in that service' }
    return
  }
  const mode = lastAssignment(unit, 'Service', 'KillMode')
  if (mode?.value === 'process' || mode?.value === 'none') {
    const message = `KillMode=${mode.value} leaves processes behind, in spite of AtMostOne=`
    yield { id: 'UF130', ...valueLocation(mode), message, remedy: 'remove it, or write KillMode=mixed' }
  }
  const timeout = unit.assignments.findLast(({ key }) => isStopTimeoutKey(key))
  if (timeout !== undefined && stopTimeoutToGraceMs(timeout.value) === undefined) {
    const message = `with AtMostOne=, the stop timeout cannot be unlimited: a machine that cannot reach the store kills ${unit.name} ${defaultGraceMs / 1000} s after the unit began to stop`
    yield {
      id: 'UF130',
      ...valueLocation(timeout),
      message,
      remedy: 'write the time that the unit needs to stop, such as TimeoutStopSec=30',
    }
  }
  for (const command of unit.assignments.filter(({ key }) => key.startsWith('ExecStart'))) {
    if (callsSystemdRun.test(command.value)) {
      const message = 'AtMostOne= cannot kill what systemd-run starts, because that runs in another unit'
      yield {
        id: 'UF130',
        ...valueLocation(command),
        message,
        remedy: 'run the program directly, with its settings in [Service]',
      }
    }
    const outside = findContainerRunCommands(command.value).filter(
      (run) => containerRunOptionValue(run, 'cgroups') !== 'split',
    )
    if (outside.every((run) => findNamedContainer(name, run) !== undefined)) continue
    const message = 'AtMostOne= cannot kill a container whose name it does not know'
    yield {
      id: 'UF130',
      ...valueLocation(command),
      message,
      remedy: 'give the container a name without variables, such as --name %p',
    }
  }
}

function* intervalTimers(unit: LintedUnit): Iterable<RuleFinding> {
  if (unit.type !== 'timer') return
  const all = submittedOptions(unit)
  for (const { option, message, remedy } of checkTimer(unit.name, [...all.keys()])) {
    const found = all.get(option)
    if (found !== undefined) yield { id: 'UF141', ...valueLocation(found), message, remedy }
  }
}

/** A timer does not start a unit that is still active. systemd.timer(5). */
function* remainingJobs(unit: LintedUnit, _context: LintTargetFacts, { units }: LintedUnitSet): Iterable<RuleFinding> {
  const setting = lastAssignment(unit, 'Service', 'RemainAfterExit')
  if (setting === undefined || clusterFilesOf(unit).length === 0) return
  if (!isSettingTrue(unit, 'Service', 'RemainAfterExit', false)) return
  const timer = units.find((other) => {
    const started = isRepeatingTimer(other) ? findTriggeredUnit(other)?.loaded : undefined
    if (started === undefined) return false
    const hasOwnFile = units.some(({ name }) => name === started)
    return unit.name === (hasOwnFile ? started : templateOf(started))
  })
  if (timer === undefined || mayBeStopped(unit, units)) return
  const message = `with RemainAfterExit=, ${unit.name} stays active after its first run, so ${timer.name} never runs it again`
  yield { id: 'UF141', ...valueLocation(setting), message, remedy: 'write RemainAfterExit=no in [Service]' }
}

/** A calendar expression for one moment, such as `2030-01-01 03:00`. */
const singleDate = /^(?:@\d+|(?:\w+ )?\d+-\d+-\d+(?: [\d:]+)?(?: [A-Za-z]\S*)?)$/

function isRepeatingTimer({ assignments }: LintedUnit): boolean {
  const triggers = readTimerTriggers(assignments.map(({ section, key, value }) => ({ section, name: key, value })))
  const dates = triggers.filter(({ name }) => name === 'OnCalendar').map(({ value }) => value)
  return (
    triggers.some(({ name }) => name.startsWith('OnUnit')) ||
    dates.length > 1 ||
    dates.some((date) => !singleDate.test(date))
  )
}

/** Whether something may stop a unit between two runs, as with one timer for the morning and one for the evening. */
function mayBeStopped(unit: LintedUnit, units: readonly LintedUnit[]): boolean {
  const stopsUnit = (other: LintedUnit): boolean =>
    dependencyNames(other, 'Conflicts', 'PropagatesStopTo').has(unit.loadedName ?? unit.name) ||
    execAssignments(other).some(
      ({ value }) => /ctl\b.* stop /.test(value) && value.includes(unit.parts?.prefix ?? unit.name),
    )
  const stoppers = [...dependencyNames(unit, 'Conflicts', 'PartOf', 'BindsTo', 'StopPropagatedFrom')]
  return (
    isSettingTrue(unit, 'Unit', 'StopWhenUnneeded', false) ||
    units.some((other) => stopsUnit(other) || stoppers.includes(other.loadedName ?? other.name))
  )
}

function* refusedStops(unit: LintedUnit): Iterable<RuleFinding> {
  const setting = lastAssignment(unit, 'Unit', 'RefuseManualStop')
  if (setting === undefined || clusterFilesOf(unit).length === 0) return
  if (!isSettingTrue(unit, 'Unit', 'RefuseManualStop', false)) return
  const message = `RefuseManualStop= also refuses the cluster's stops, so ${unit.name} cannot be moved, updated or destroyed`
  yield { id: 'UF142', ...valueLocation(setting), message, remedy: 'remove the line' }
}

function* silentEnds(unit: LintedUnit, _context: LintTargetFacts, set: LintedUnitSet): Iterable<RuleFinding> {
  if (clusterFilesOf(unit).length === 0) return
  const enabled = (section: string, key: string) =>
    isSettingTrue(unit, section, key, false) ? lastAssignment(unit, section, key) : undefined
  const remains = enabled('Service', 'RemainAfterExit')
  const restartsAlways = lastAssignment(unit, 'Service', 'Restart')?.value === 'always'
  if (remains !== undefined && restartsAlways && serviceTypeOf(unit) !== 'oneshot') {
    const message = `with RemainAfterExit=, ${unit.name} stays active after a clean exit of its program, and Restart=always does not restart it`
    yield { id: 'UF143', ...valueLocation(remains), message, remedy: 'remove the line' }
  }
  const unneeded = enabled('Unit', 'StopWhenUnneeded')
  const needsUnit = (other: LintedUnit): boolean =>
    dependencyNames(other, 'Wants', 'Requires', 'BindsTo', 'Upholds').has(unit.loadedName ?? unit.name)
  if (unneeded !== undefined && !set.units.some(needsUnit)) {
    const message = `with StopWhenUnneeded=, systemd stops ${unit.name} right after its start, unless another unit needs it`
    yield { id: 'UF143', ...valueLocation(unneeded), message, remedy: 'remove the line' }
  }
}

/** Directories that usually hold data local to one machine. */
const ownPlaces = /^\/(?:srv|mnt|media|home|data)\//

function* unpinnedPaths(unit: LintedUnit): Iterable<RuleFinding> {
  const isPinned = requirementsIn(unit).some(({ block }) =>
    /MachineID|MachineMetadata|MachineBootID|MachineOf/.test(block.key),
  )
  if (isPinned || clusterFilesOf(unit).length === 0) return
  const section = typeSpecificSectionName(unit.type)
  for (const { block, section: within, key, value, path } of unit.assignments) {
    const isNeeded =
      within === section
        ? /^(?:EnvironmentFile|WorkingDirectory|RootDirectory|RootImage)$/.test(key)
        : within === 'Unit' && key === 'RequiresMountsFor'
    if (!isNeeded || !ownPlaces.test(value)) continue
    yield {
      id: 'UF113',
      range: valueRange(block),
      path,
      message: `${unit.name} needs ${value}, and may be placed on a machine that does not have it`,
      remedy:
        key === 'EnvironmentFile' || key === 'WorkingDirectory'
          ? `choose machines that have the path with MachineMetadata= in [X-Fleet], or write ${key}=-${value} if the unit works without it`
          : 'choose machines that have the path with MachineMetadata= in [X-Fleet]',
    }
  }
}

function* sidekicks(unit: LintedUnit, _context: LintTargetFacts, set: LintedUnitSet): Iterable<RuleFinding> {
  // A unit with only Wants= is meant to keep running without its peer.
  const bound = dependencyNames(unit, 'BindsTo', 'Requires', 'PartOf', 'Requisite', 'BindTo', 'Wants', 'Upholds')
  const ordered = dependencyNames(unit, 'After', 'Before')
  const anchor = lastSectionHeader(unit.main, 'Unit')
  for (const { written, loaded, block, path } of peersOf(unit)) {
    // Skip peers that are already bound. A timer, socket or path and its service are not meant to stop together.
    if (bound.has(loaded) || !isUnitName(loaded) || isOneTrigger(unit, loaded)) continue
    const lines = [`BindsTo=${written}`, ...(ordered.has(loaded) ? [] : [`After=${written}`])]
    const peer = set.units.find((other) => other.loadedName === loaded)
    const isPossible =
      peer !== undefined &&
      staysActive(peer) &&
      path === unit.main?.path &&
      !dependsOn(set, loaded, unit.loadedName ?? '')
    yield {
      id: 'UF118',
      range: valueRange(block),
      path,
      message: `${unit.name} is placed with ${written}, but keeps running when ${written} stops`,
      remedy: `add ${lines.join(' and ')} in [Unit]`,
      fix:
        isPossible && anchor !== undefined
          ? createFix(`add ${lines[0]}`, insertBelow(anchor, lines.join('\n')))
          : undefined,
    }
  }
}

/** Whether a unit stays active. BindsTo= on one that exits would stop the dependent unit too. */
const staysActive = (unit: LintedUnit): boolean =>
  unit.type !== 'service' ||
  serviceTypeOf(unit) !== 'oneshot' ||
  isSettingTrue(unit, 'Service', 'RemainAfterExit', false)

/** Whether one of the two units activates the other. */
function isOneTrigger(unit: LintedUnit, peer: string): boolean {
  const stemOf = (name = ''): string => name.slice(0, name.lastIndexOf('.'))
  return (
    findTriggeredUnit(unit)?.loaded === peer ||
    (/\.(?:socket|timer|path)$/.test(peer) && stemOf(peer) === stemOf(unit.loadedName))
  )
}

/** A MachineOf= peer: as written, and with specifiers expanded (for a template, with the instance `i`). */
type Peer = Requirement & { readonly written: string; readonly loaded: string }

function peersOf(unit: LintedUnit): readonly Peer[] {
  return requirementsIn(unit).flatMap((requirement) => {
    const namesFor = (name: string): readonly string[] => readRequirements(name, optionsOf([requirement])).machineOf
    const written = namesFor('')
    return namesFor(unit.loadedName ?? unit.name).map((loaded, index) => ({
      ...requirement,
      written: written[index] ?? loaded,
      loaded,
    }))
  })
}

function* peers({ units, names }: LintedUnitSet, { unitExists }: LintTargetFacts): Iterable<CrossUnitFinding> {
  const byName = new Map(units.map((unit) => [unit.loadedName ?? unit.name, unit]))
  const reported = new Set<LintedUnit>()
  for (const unit of units) {
    for (const { written, loaded, block, path } of peersOf(unit)) {
      if (byName.has(loaded) || hasUnitOrTemplate(loaded, names) || unitExists?.(loaded) === true) continue
      yield {
        id: 'UF115',
        range: valueRange(block),
        path,
        message: `there is no unit ${written} here: ${unit.name} waits for it, and is placed nowhere without it`,
        remedy: 'correct the name, or submit that unit too',
      }
    }
    const circle = reported.has(unit) ? undefined : findMachineOfCycle(unit, byName)
    if (circle === undefined) continue
    for (const member of circle) reported.add(member)
    const [own] = peersOf(unit)
    if (own === undefined) continue
    yield {
      id: 'UF114',
      ...valueLocation(own),
      message: `MachineOf= forms a cycle: ${[...circle, unit].map(({ name }) => name).join(' → ')}; each unit waits for the next, and none is placed`,
      remedy: 'remove MachineOf= from one of them',
    }
  }
}

/** The units of a MachineOf= cycle through `start`, if there is one. */
function findMachineOfCycle(
  start: LintedUnit,
  byName: ReadonlyMap<string, LintedUnit>,
): readonly LintedUnit[] | undefined {
  const seen = new Set<LintedUnit>()
  const walk: { readonly unit: LintedUnit; readonly way: readonly LintedUnit[] }[] = [{ unit: start, way: [start] }]
  for (let step = walk.pop(); step !== undefined; step = walk.pop()) {
    for (const { loaded } of peersOf(step.unit)) {
      const next = byName.get(loaded)
      if (next === start) return step.way
      if (next === undefined || seen.has(next)) continue
      seen.add(next)
      walk.push({ unit: next, way: [...step.way, next] })
    }
  }
  return undefined
}

/** Whether a glob targets instances of this unit's own template, as `web@*` does for `web@.service`. */
const isOfItsKind = (glob: string, { parts }: LintedUnit): boolean => glob.startsWith(`${parts?.prefix ?? ''}@`)

function* unmatchedGlobs({ units }: LintedUnitSet, { unitExists }: LintTargetFacts): Iterable<CrossUnitFinding> {
  for (const unit of units) {
    for (const requirement of requirementsIn(unit)) {
      const globsFor = (name: string): readonly string[] => {
        const { conflicts, replaces } = readRequirements(name, optionsOf([requirement]))
        return [...conflicts, ...replaces]
      }
      const written = globsFor('')
      for (const [index, glob] of globsFor(unit.loadedName ?? unit.name).entries()) {
        if (isOfItsKind(glob, unit) || units.some((other) => matches(glob, other)) || unitExists?.(glob) === true)
          continue
        yield {
          id: 'UF116',
          ...valueLocation(requirement),
          message: `${requirement.block.key}=${written[index]} matches none of the units`,
          remedy: 'correct the pattern: it is matched with whole names, such as web@*.service',
        }
      }
    }
  }
}

/** Whether a glob matches the unit, or a possible instance of it. */
function matches(glob: string, { name, parts }: LintedUnit): boolean {
  if (matchGlob(glob, name)) return true
  if (parts?.kind !== 'template') return false
  const instance = glob.slice(glob.indexOf('@') + 1, glob.lastIndexOf('.')) || '1'
  return ['1', 'i', instance].some((text) => matchGlob(glob, `${parts.prefix}@${text}.${parts.type}`))
}

function* unusedTemplates({ units, files }: LintedUnitSet): Iterable<CrossUnitFinding> {
  const asked = new Set(files.flatMap(({ source }) => source.blocks.flatMap(instancesIn)))
  for (const { parts } of units) if (parts?.kind === 'instance') asked.add(`${parts.prefix}@.${parts.type}`)
  for (const unit of units) {
    if (unit.parts?.kind !== 'template' || unit.main === undefined || asked.has(unit.name)) continue
    if (isStartedOtherwise(unit, units) || requirementsIn(unit).some(({ block }) => block.key === 'Replicas')) continue
    yield {
      id: 'UF117',
      range: startOfFile,
      path: unit.main.path,
      message: `no instance of ${unit.name} is here, and no unit asks for one`,
      remedy: `start one: fleetctl start ${unit.parts.prefix}@1`,
    }
  }
}

/** Whether a template is instantiated by a socket with Accept=yes or by DefaultInstance=. */
const isStartedOtherwise = (unit: LintedUnit, units: readonly LintedUnit[]): boolean =>
  unit.assignments.some(({ key }) => key === 'DefaultInstance') ||
  units.some(({ name }) => name === `${unit.parts?.prefix}.socket`)

/** The templates of the unit instances that an assignment mentions. */
function instancesIn(block: LintedFile['source']['blocks'][number]): readonly string[] {
  if (block.kind !== 'assignment' || !block.value.includes('@')) return []
  if (block.key === 'Conflicts' || block.key === 'Replaces') return []
  return [...block.value.matchAll(/([\w:.\\%-]+)@[^\s.]*\.(service|socket|target|timer|path)\b/g)].map(
    ([, prefix = '', type = '']) => `${prefix}@.${type}`,
  )
}

/** The lint rules for [X-Fleet] and for units in a cluster. */
export const fleetRules: LintRules = {
  unit: [
    sizes,
    requirements,
    unpinnedPaths,
    atMostOne,
    intervalTimers,
    remainingJobs,
    refusedStops,
    silentEnds,
    sidekicks,
  ],
  set: [peers, unmatchedGlobs, unusedTemplates],
}
