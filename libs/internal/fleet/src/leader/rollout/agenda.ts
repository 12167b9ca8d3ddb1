/**
 * Tracks which applications and groups the leader has to plan: those for which something has changed that their last plan
 * has read, and those whose time has come. An idle cluster has none. Pure.
 */
import { SetMultimap } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import type { RegistryChange } from '../../observed-cluster.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { keyWakesWatcher } from '../../registry/keys.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { forEachYielding, type YieldingComputation } from '../../yielding.ts'
import { createGroupIndex } from './group-index.ts'
import { type Topic, topicsOf } from './observation.ts'

/** The scope of one plan: an application with its groups, or a group that belongs to none. */
export type Scope = `application ${string}` | `group ${string}`

/** The name of the application or group. */
export const nameOfScope = (scope: Scope | Topic): string => scope.slice(scope.indexOf(' ') + 1)

/** Creates an agenda on which everything in the view is due. */
export function createAgenda(first: ClusterView) {
  const index = createGroupIndex()
  const readers = new SetMultimap<Topic, Scope>()
  const reads = new Map<Scope, ReadonlySet<Topic>>()
  const times = new Map<Scope, number>()
  const { application, machineText, owner, stepRequest, steps } = first.records
  let units = new Set([...first.units.keys(), ...owner.keys(), ...stepRequest.keys()])
  let machineTexts = new Set(machineText.keys())
  let topics = new Set<Topic>([
    ...Array.from(application.keys(), (name) => `application ${name}` as const),
    ...Array.from(steps.keys(), (name) => `group ${name}` as const),
  ])
  let placementView = first

  /** The scope that plans a group; `undefined` if the group needs no planning. */
  const scopeOfGroup = ({ records }: ClusterView, group: string): Scope | undefined => {
    const name = records.owner.get(group)
    if (name !== undefined && records.application.has(name)) return `application ${name}`
    return index.mayNeedSteps(group) || records.steps.has(group) ? `group ${group}` : undefined
  }

  /** Records what the plan of a scope has read, and when it must be made again without a change. */
  const planned = (scope: Scope, read: ReadonlySet<Topic>, wakeAtMs: number): void => {
    for (const topic of reads.get(scope) ?? []) readers.delete(topic, scope)
    for (const topic of read) readers.add(topic, scope)
    setOrDelete(reads, scope, read.size === 0 ? undefined : read)
    setOrDelete(times, scope, Number.isFinite(wakeAtMs) ? wakeAtMs : undefined)
  }

  return {
    index,
    planned,
    /** Whether there is still anything to plan in a scope. */
    exists: (view: ClusterView, scope: Scope): boolean =>
      scope.startsWith('group ')
        ? scopeOfGroup(view, nameOfScope(scope)) === scope
        : view.records.application.has(nameOfScope(scope)),
    placementView: (): ClusterView => placementView,
    /** Makes a scope due at this time at the latest. */
    wakeAt: (scope: Scope, atMs: number): void => void times.set(scope, Math.min(atMs, times.get(scope) ?? atMs)),
    nextWakeAtMs: (): number =>
      [...times.values()].reduce((one, other) => Math.min(one, other), Number.POSITIVE_INFINITY),
    /** Notes a change of the registry, and says whether it matters to the rollout controller. */
    note({ keys, units: changed, machines }: Pick<RegistryChange, 'keys' | 'units' | 'machines'>): boolean {
      // A unit becomes readable or unreadable with its text.
      if (keys.some(({ kind }) => kind === 'unit-text')) for (const unit of changed) units.add(unit)
      if (keys.some(({ kind }) => kind === 'reboot-slots')) for (const id of machines) topics.add(`machine ${id}`)
      const relevant = keys.filter((key) => keyWakesWatcher(key, 'rollout'))
      for (const key of relevant) {
        for (const topic of topicsOf(key)) topics.add(topic)
        if (key.kind === 'machine-text') machineTexts.add(`${key.unit}/${key.machine}`)
        else if (key.kind === 'job-object' || key.kind === 'owner' || key.kind === 'step-request') units.add(key.unit)
      }
      return relevant.length > 0
    },
    /** Brings the indexes up to the view, which must be the latest, and returns the scopes to plan. */
    *takeDue(view: ClusterView, nowMs: number): YieldingComputation<readonly Scope[]> {
      const changed = { units, machineTexts, topics }
      ;[units, machineTexts, topics] = [new Set(), new Set(), new Set()]
      for (const path of changed.machineTexts) index.updateMachineText(view, path)
      yield* forEachYielding(changed.units, 1000, (unit) => {
        changed.topics.add(`group ${groupOf(unit)}`)
        if (view.units.get(unit)?.requirements.replaces.length) changed.topics.add('replacers')
        for (const name of index.updateUnit(view, unit)) changed.topics.add(`application ${name}`)
      })
      if (changed.units.size > 0) changed.topics.add('placement')
      if (changed.topics.has('placement')) placementView = view
      const due = new Set([...times].flatMap(([scope, atMs]) => (atMs <= nowMs ? scope : [])))
      for (const topic of changed.topics) {
        for (const scope of readers.get(topic)) due.add(scope)
        const name = nameOfScope(topic)
        const isApplication = topic.startsWith('application ')
        if (isApplication) due.add(`application ${name}`)
        // The groups of an application that is gone are planned by themselves.
        for (const group of isApplication ? index.groupsOf(name) : topic.startsWith('group ') ? [name] : []) {
          const scope = scopeOfGroup(view, group)
          if (scope !== undefined) due.add(scope)
        }
      }
      return [...due]
    },
  }
}
