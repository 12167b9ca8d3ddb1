/** What the plan of a proposal says about data: where new units find it, and when they must not start. Pure. */

import type { RefusalFact } from '@cluster/fleet-api'
import { isPathWithin } from '@cluster/prelude'
import { backupJobOf, type GroupPlan, groupOf, isEligibleMachine, type Plan } from '@cluster/rollout'
import type { Planner, Unit } from '@cluster/scheduler'
import {
  areKeptApart,
  belongsToPeer,
  dataOverlaps,
  deriveConstraints,
  findInheritedData,
  indexDataCopies,
} from '@cluster/scheduler/internal'
import { dataName, describeUnit, findSharedInstanceData, parseFleetName } from '@cluster/unit-file/internal'
import { backupSetOf, findForeignWriter } from '../leader/backups/backup-queries.ts'
import { backupRecordOf, findSharedPlace } from '../registry/backup-records.ts'
import { type ClusterView, type RegistryUnit, toSchedulerMachine } from '../registry/cluster-view.ts'
import { splitCompanions, withCompanions } from '../registry/data-copies.ts'
import { placementFactsOf } from '../registry/view-constraints.ts'

const isCovered = (key: string, keys: readonly string[]): boolean => keys.some((outer) => isPathWithin(key, outer))

const unnamedDataOf = (unit: RegistryUnit | undefined): readonly string[] =>
  unit === undefined ? [] : describeUnit(unit).data.unnamed.map(({ name }) => name)

/** @param after the cluster with the proposal's units, and with their predecessors unloaded */
export function createDataPlanner(application: string, plan: Plan, view: ClusterView, after: ClusterView) {
  const facts = placementFactsOf(after)
  const constraints = deriveConstraints(after.units, facts)
  const inherited = findInheritedData(after.units, facts, (unit) => withCompanions(after, unit))
  const copies = indexDataCopies(facts.dataCopies ?? [])
  const removedGroups = new Set(plan.groups.flatMap(({ name, source }) => (source === undefined ? name : [])))
  const keysOf = (unit: Unit | undefined): readonly string[] => unit?.settings?.dataKeys ?? []
  const homeOf = (unit: string): string | undefined => constraints.get(unit)?.home?.machine
  const stickyUnitsOf = ({ instances }: GroupPlan) =>
    instances
      .flatMap(({ unit, change }) => (change === 'remove' ? [] : (after.units.get(unit) ?? [])))
      .filter(({ settings, requirements }) => settings?.sticky === true && !requirements.global)
  /** Data that a unit has already is never a reason to refuse it. */
  const newKeysOf = ({ name }: Unit): readonly string[] => {
    const had = [...keysOf(view.units.get(name)), ...(view.records.unitData.get(name)?.current ?? [])]
    return keysOf(after.units.get(name)).filter((key) => !isCovered(key, had))
  }

  function checkCopies(unit: Unit, data: string): RefusalFact | undefined {
    const { name } = unit
    const all = copies.overlapping(data)
    const taken = all.filter((copy) => belongsToPeer(unit, copy, after.units)).map(({ machine }) => machine)
    const meant = all.filter(({ machine }) => !taken.includes(machine))
    const here = meant.filter(({ machine }) => machine === homeOf(name))
    if (here.length === 0 && meant[0] !== undefined) {
      const { unit: holder, machine, data: theirs } = meant[0]
      return { kind: 'data-elsewhere', unit: name, holder, machine, data: theirs }
    }
    const rival = here.find((copy) => isRival(name, copy.unit, data))
    if (rival !== undefined) {
      const { unit: holder, machine } = rival
      return { kind: 'data-in-use', unit: name, holder, machine, data, owner: view.records.owner.get(holder) }
    }
    const partner = here.find((copy) => takesFrom(name, copy.unit) && takesFrom(copy.unit, name))?.unit
    return partner === undefined ? undefined : { kind: 'data-swapped', unit: name, partner }
  }

  const willUse = (unit: string, data: string): boolean =>
    keysOf(after.units.get(unit)).some((key) => dataOverlaps(key, data))

  const takesFrom = (taker: string, giver: string): boolean =>
    taker !== giver &&
    keysOf(view.units.get(giver)).some((key) => !isCovered(key, keysOf(after.units.get(giver))) && willUse(taker, key))

  /** Whether another unit would go on using some of this data, and is no companion. */
  function isRival(name: string, unit: string, data: string): boolean {
    const holder = after.units.get(unit)
    if (removedGroups.has(groupOf(unit)) || !willUse(unit, data)) return false
    const mayRun = holder?.targetState === 'launched' || view.records.owner.has(unit)
    return mayRun && !withCompanions(after, name).includes(unit)
  }

  const isForeign = (unit: string): boolean =>
    view.units.has(unit) && (view.records.owner.get(unit) ?? application) !== application

  /** Companions may share data across applications, but not data that a restore of one of them would replace. */
  function checkSharedBackup(unit: Unit): RefusalFact | undefined {
    const set = backupSetOf(after, backupJobOf(unit.name), application)
    const writer = set && findForeignWriter(after, set)
    if (writer !== undefined) return { kind: 'backs-up-foreign-data', unit: unit.name, ...writer }
    for (const peer of newKeysOf(unit).length === 0 ? [] : withCompanions(after, unit.name).filter(isForeign)) {
      const theirs = backupRecordOf(view, peer)?.record.set
      const place = theirs && findSharedPlace(unit, theirs)
      if (theirs === undefined || place === undefined) continue
      const { unit: holder, application: owner } = theirs
      return { kind: 'writes-foreign-backup', unit: unit.name, holder, owner, data: dataName(place) }
    }
    return undefined
  }

  /** `scale` and files of single instances add instances that lint has not seen. */
  function checkInstances(group: GroupPlan): RefusalFact | undefined {
    const all = group.instances.flatMap(({ unit }) => after.units.get(unit) ?? [])
    for (const unit of stickyUnitsOf(group)) {
      const [data] = newKeysOf(unit).length === 0 ? [] : findSharedInstanceData(unit.name, unit.options)
      const shares = (each: Unit) =>
        each !== unit && keysOf(each).includes(data?.key ?? '') && !areKeptApart(unit, each)
      const other = data && all.find(shares)
      if (data && other)
        return { kind: 'data-shared', unit: unit.name, other: other.name, data: data.key, remedy: data.remedy }
    }
    return undefined
  }

  /**
   * A renamed unit finds its data by the name of a volume or directory. Without that name, the unit would get any
   * machine.
   */
  function checkUnnamedData(unit: Unit): RefusalFact | undefined {
    const wanted = view.units.has(unit.name) ? [] : unnamedDataOf(after.units.get(unit.name))
    if (wanted.length === 0) return undefined
    const holders = plan.groups
      .flatMap(({ name, instances }) => (removedGroups.has(name) ? instances : []))
      .flatMap(({ unit: holder }) => {
        const machine = view.records.home.get(holder)
        const data = unnamedDataOf(view.units.get(holder)).find((name) => wanted.includes(name))
        const isNamesake = parseFleetName(holder)?.instance === parseFleetName(unit.name)?.instance
        return machine === undefined || data === undefined || !isNamesake ? [] : { holder, machine, data }
      })
    const isThere = ({ machine }: { readonly machine: string }): boolean =>
      homeOf(unit.name) === machine || machine.startsWith(unit.requirements.machineId ?? '-')
    const [first] = holders
    return first === undefined || holders.some(isThere)
      ? undefined
      : { kind: 'data-unnamed', unit: unit.name, ...first }
  }

  return {
    /** Adds the data that the backups of a group leave out. */
    withExcludedData(group: GroupPlan): GroupPlan {
      if (group.backup === undefined) return group
      const sets = group.instances.flatMap(({ unit }) => backupSetOf(after, backupJobOf(unit), application) ?? [])
      const excluded = [...new Set(sets.flatMap((set) => set.excluded))]
      return excluded.length === 0 ? group : { ...group, backup: { ...group.backup, excluded } }
    },

    /** Adds the homes that units get from their data, and the data that they take over or give up. */
    withHomes: (group: GroupPlan): GroupPlan => ({
      ...group,
      instances: group.instances.map((instance) => {
        const { unit, change } = instance
        const [before, now, copy] = [view.units.get(unit), after.units.get(unit), inherited.get(unit)]
        if (change === 'remove' || ![before, now].some((each) => each?.settings?.sticky)) return instance
        const machine = facts.unusedHomes?.has(unit) ? undefined : view.records.home.get(unit)
        const had = before === undefined ? (view.records.unitData.get(unit)?.current ?? []) : keysOf(before)
        const isPassedOn = (key: string) => [...inherited].some(([heir, { data }]) => heir !== unit && data === key)
        const data = had.filter((key) => !isCovered(key, keysOf(now)) && !isPassedOn(key))
        const leaves = machine === undefined || data.length === 0 ? undefined : { data, machine }
        if (now?.settings?.sticky !== true) return { ...instance, leaves }
        return { ...instance, home: homeOf(unit), dataOf: copy?.unit === unit ? undefined : copy?.unit, leaves }
      }),
    }),

    /** Refuses a group that would get the data of another application, and with it that application's home. */
    foreignDataRefusalOf(group: GroupPlan): RefusalFact | undefined {
      const taken = stickyUnitsOf(group)
        .flatMap((unit) => newKeysOf(unit).flatMap((data) => checkCopies(unit, data) ?? []))
        .find((refusal) => refusal.kind === 'data-in-use' && isForeign(refusal.holder))
      const units = group.instances.flatMap(({ unit, change }) =>
        change === 'remove' ? [] : (after.units.get(unit) ?? []),
      )
      const found = taken ?? units.flatMap((unit) => checkSharedBackup(unit) ?? [])[0]
      return found && { ...found, source: group.source }
    },

    /** Refuses a group that would start away from its data, or on data that another unit uses. */
    refusalOf(group: GroupPlan): RefusalFact | undefined {
      const found =
        checkInstances(group) ??
        stickyUnitsOf(group).flatMap((unit) => newKeysOf(unit).flatMap((data) => checkCopies(unit, data) ?? []))[0] ??
        stickyUnitsOf(group).flatMap((unit) => checkUnnamedData(unit) ?? [])[0]
      return found && { ...found, source: group.source }
    },

    /** For a unit that fits nowhere and has a home: where it could go, which units would have to move, and their backup. */
    waysFromHome(name: string, failedRulesOn: (machine: string) => ReturnType<Planner['failedRules']>) {
      const [home, group] = [homeOf(name), withCompanions(after, name).flatMap((each) => after.units.get(each) ?? [])]
      if (home === undefined) return undefined
      const isAtLimit = (machine: string): boolean => failedRulesOn(machine).some(({ kind }) => kind === 'max-per')
      const fits = (machine: ReturnType<typeof toSchedulerMachine>): boolean =>
        !machine.isCordoned && !isAtLimit(machine.id) && group.every((unit) => isEligibleMachine(unit, machine))
      const fitting = [...view.machines.values()].map(toSchedulerMachine).filter(fits)
      // A move would be refused, or would be that of another application.
      const isTied = splitCompanions(after, name, application).foreign.length > 0
      // A companion that is in the way would move along.
      const isBlockedEverywhere = failedRulesOn(home).some(
        (rule) => (rule.kind === 'conflict' || rule.kind === 'port') && group.some((unit) => unit.name === rule.unit),
      )
      const to = isTied || isBlockedEverywhere ? undefined : fitting.find(({ id }) => id !== home)?.id
      const holders = group.flatMap(({ name: unit }) => {
        const holder = inherited.get(unit)?.unit ?? unit
        return homeOf(unit) === home && view.records.home.get(holder) === home && !isForeign(holder) ? holder : []
      })
      // One move takes all the companions of a unit along.
      const moving = [...new Map(holders.map((unit) => [withCompanions(view, unit)[0], unit])).values()]
      const isLost = !view.machines.has(home)
      const { set, latest } = backupRecordOf(view, holders[0] ?? name)?.record ?? {}
      // Only a snapshot can bring the data of a lost machine.
      const backup = isLost && latest === undefined ? undefined : set?.unit
      return { machine: home, isLost, to, holders: moving, backup }
    },
  }
}
