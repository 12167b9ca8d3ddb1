/** What the plan of a proposal says about data: where new units find it, and when they must not start. Pure. */

import { isPathWithin } from '@cluster/prelude/internal'
import { type GroupPlan, groupOf, type Plan, type Refusal } from '@cluster/rollout'
import { isEligibleMachine } from '@cluster/rollout/internal'
import type { Unit } from '@cluster/scheduler'
import {
  areKeptApart,
  belongsToPeer,
  dataOverlaps,
  deriveConstraints,
  findInheritedData,
  indexDataCopies,
} from '@cluster/scheduler/internal'
import { findSharedInstanceData } from '@cluster/unit-file/internal'
import { backupRecordOf } from '../registry/backup-records.ts'
import { type ClusterView, toSchedulerMachine } from '../registry/cluster-view.ts'
import { withCompanions } from '../registry/data-copies.ts'
import { placementFactsOf } from '../registry/view-constraints.ts'

const isCovered = (key: string, keys: readonly string[]): boolean => keys.some((outer) => isPathWithin(key, outer))

/** @param after the cluster with the proposal's units, and with their predecessors unloaded */
export function createDataPlanner(plan: Plan, view: ClusterView, after: ClusterView) {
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

  function checkCopies(unit: Unit, data: string): Pick<Refusal, 'text' | 'hint'> | undefined {
    const { name } = unit
    const all = copies.overlapping(data)
    const taken = all.filter((copy) => belongsToPeer(unit, copy, after.units)).map(({ machine }) => machine)
    const meant = all.filter(({ machine }) => !taken.includes(machine))
    const here = meant.filter(({ machine }) => machine === homeOf(name))
    if (here.length === 0 && meant[0] !== undefined) {
      const { unit: holder, machine, data: theirs } = meant[0]
      const text = `${name} would start without the data that ${holder} has on ${machine} (${theirs})`
      return { text, hint: `${name} has other data on another machine: split the unit, or add --force to start empty` }
    }
    const holder = here.find((copy) => isRival(name, copy.unit, data))?.unit
    if (holder !== undefined) {
      const owner = view.records.owner.get(holder)
      const removal = owner === undefined ? `fleetctl destroy ${holder}` : `remove it from the application ${owner}`
      return {
        text: `${name} names ${data}, which ${holder} uses on ${homeOf(name)}`,
        hint: `give the data another name, or share it with MachineOf=${holder}; to replace ${holder}, first: ${removal}`,
      }
    }
    const partner = here.find((copy) => takesFrom(name, copy.unit) && takesFrom(copy.unit, name))?.unit
    if (partner === undefined) return undefined
    return {
      text: `${name} and ${partner} would swap their data`,
      hint: 'change one of them, apply, then change the other',
    }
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

  /** `scale` and files of single instances add instances that lint has not seen. */
  function checkInstances(group: GroupPlan): Pick<Refusal, 'text' | 'hint'> | undefined {
    const all = group.instances.flatMap(({ unit }) => after.units.get(unit) ?? [])
    for (const unit of stickyUnitsOf(group)) {
      const [data] = newKeysOf(unit).length === 0 ? [] : findSharedInstanceData(unit.name, unit.options)
      const shares = (each: Unit) =>
        each !== unit && keysOf(each).includes(data?.key ?? '') && !areKeptApart(unit, each)
      const other = data && all.find(shares)
      if (data && other) return { text: `${other.name} and ${unit.name} would both use ${data.key}`, hint: data.remedy }
    }
    return undefined
  }

  return {
    /** Adds the homes that units get from their data, and the data that they take over or give up. */
    withHomes: (group: GroupPlan): GroupPlan => ({
      ...group,
      instances: group.instances.map((instance) => {
        const { unit, change } = instance
        const [before, now, copy] = [view.units.get(unit), after.units.get(unit), inherited.get(unit)]
        if (change === 'remove' || now?.settings?.sticky !== true) return instance
        const machine = facts.unusedHomes?.has(unit) ? undefined : view.records.home.get(unit)
        const had = before === undefined ? (view.records.unitData.get(unit)?.current ?? []) : keysOf(before)
        const isPassedOn = (key: string) => [...inherited].some(([heir, { data }]) => heir !== unit && data === key)
        const data = had.filter((key) => !isCovered(key, keysOf(now)) && !isPassedOn(key))
        return {
          ...instance,
          home: homeOf(unit),
          dataOf: copy?.unit === unit ? undefined : copy?.unit,
          leaves: machine === undefined || data.length === 0 ? undefined : { data, machine },
        }
      }),
    }),

    /** Refuses a group that would start away from its data, or on data that another unit uses. */
    refusalOf(group: GroupPlan): Refusal | undefined {
      const found =
        checkInstances(group) ??
        stickyUnitsOf(group).flatMap((unit) => newKeysOf(unit).flatMap((data) => checkCopies(unit, data) ?? []))[0]
      return found && { kind: 'not-possible', source: group.source, ...found }
    },

    /** What to add to the refusal of a unit that fits nowhere, if it has a home. */
    adviceOnHome(
      name: string,
      isAtLimit: (machine: string) => boolean,
    ): { readonly reasons: readonly string[]; readonly hint: string } | undefined {
      const [home, group] = [homeOf(name), withCompanions(after, name).flatMap((each) => after.units.get(each) ?? [])]
      if (home === undefined) return undefined
      const fits = (machine: ReturnType<typeof toSchedulerMachine>): boolean =>
        !machine.isCordoned && !isAtLimit(machine.id) && group.every((unit) => isEligibleMachine(unit, machine))
      const fitting = [...view.machines.values()].map(toSchedulerMachine).filter(fits)
      const to = fitting.find(({ id }) => id !== home)?.id
      const holders = group.flatMap(({ name: unit }) => {
        const holder = inherited.get(unit)?.unit ?? unit
        return homeOf(unit) === home && view.records.home.get(holder) === home ? holder : []
      })
      // One move takes all the companions of a unit along.
      const moves = [...new Map(holders.map((unit) => [withCompanions(view, unit)[0], unit])).values()].map(
        (unit) => `fleetctl move ${unit} ${to} --leave-data`,
      )
      const isLost = !view.machines.has(home)
      const first = isLost ? 'bring that machine back' : 'change the unit or the machines'
      const way =
        moves.length === 0 ? `add --force, then: fleetctl move ${name} ${to} --leave-data` : moves.join(' && ')
      const { set, latest } = backupRecordOf(view, holders[0] ?? name)?.record ?? {}
      const withData = isLost
        ? latest && `; or restore its backup first: fleetctl data restore ${set?.unit} ${to}`
        : set && `; or move it with its data first: fleetctl move ${set.unit} ${to} --with-data`
      return {
        reasons: isLost ? [`its data is on ${home}, which is lost`] : [],
        hint: to === undefined ? first : `${first}${withData ?? ''}; or, to start it without that data: ${way}`,
      }
    },
  }
}
