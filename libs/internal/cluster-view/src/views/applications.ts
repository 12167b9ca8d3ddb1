/** The applications, and how far the update of each has come. */

import type { ApplicationStatus } from '@cluster/fleet-api'
import {
  compareNames,
  countReady,
  describeRemedy,
  formatAge,
  haltedRemedy,
  instancesOf,
  isFailingLater,
  pluralize,
  shellQuoted,
  updateStateOf,
} from '@cluster/fleet-ops/internal'
import { parseFleetName } from '@cluster/unit-file/internal'
import type { Cluster } from '../cluster.ts'
import { listView } from '../list-view.ts'
import { describeCause, progressOf, stageOf, stages } from '../rollout-progress.ts'
import { type Status, unitStatuses } from '../status.ts'
import { formatCount, shortUnitName } from '../text.ts'
import { showFailure } from '../update-failure.ts'
import { computedView } from '../view.ts'

export const applicationsView = listView((cluster, _query: object) => {
  const all = new Map(cluster.details.applications.map((each) => [each.name, each]))
  const statuses = [...all.values()].map((each) => ({
    name: each.name,
    tones: [healths[each.health].tone, updates[updateStateOf(each)].tone],
  }))
  const troubled = statuses.filter(({ tones }) => tones.includes('failed') || tones.includes('waiting'))
  const busy = statuses.filter(({ tones }) => tones.includes('progress'))
  const stopped = statuses.filter(({ tones }) => tones.includes('idle'))
  const subject = (some: typeof statuses, one: string, many: string): string =>
    some.length === 1 ? `${some[0]?.name} ${one}` : `${some.length} applications ${many}`
  const instances = [...all.values()].map(countReady)
  const sum = (key: 'ready' | 'size'): string => formatCount(instances.reduce((total, each) => total + each[key], 0))
  const headline = (): string => {
    if (all.size === 0) return 'There are no applications'
    if (troubled.length > 0) return subject(troubled, 'needs attention', 'need attention')
    if (busy.length > 0) return subject(busy, 'is being updated', 'are being updated')
    if (stopped.length > 0) return subject(stopped, 'is stopped', 'are stopped')
    return `${all.size > 1 ? 'All ' : ''}${subject(statuses, 'is up to date', 'are up to date')}`
  }
  return {
    keys: [...all.keys()].sort(compareNames),
    row(name) {
      const application = all.get(name)
      return application && summarize(application, cluster)
    },
    summary: {
      headline: headline(),
      detail: all.size === 0 ? undefined : `${sum('ready')} of ${sum('size')} instances are ready.`,
      command: 'fleetctl list-apps',
    },
  }
})

/** The screen stays small with thousands of instances. Those that need attention come first. */
const [groupsMax, instancesMax, instancesPerGroupMin] = [30, 60, 3]

/** `application` is absent if there is none of that name. */
export const applicationView = computedView((cluster, { name }: { readonly name: string }) => {
  const application = cluster.details.applications.find((each) => each.name === name)
  const argument = shellQuoted(`${name}/`)
  return {
    application: application && describe(application, cluster),
    /** For each tab, the command that shows the same. The log has its own. */
    commands: { overview: `fleetctl status ${argument}`, log: undefined, usage: `fleetctl top ${argument}` },
  }
})

function describe(application: ApplicationStatus, cluster: Cluster) {
  const { name, state, newest, rollbackFailure, groups, kept } = application
  const summary = summarize(application, cluster)
  const isQuiet = ({ size, ready, steps, waitsFor }: Group): boolean => ready === size && steps === 0 && !waitsFor
  const shown = takeFirst(groups, groupsMax, (group) => Number(isQuiet(group)))
  const perGroup = Math.max(instancesPerGroupMin, Math.floor(instancesMax / shown.length))
  const failures = [
    [newest.number, state === 'done' && !isFailingLater(application) ? undefined : newest.failure],
    ['rollback', rollbackFailure],
  ] as const
  return {
    ...summary,
    headline: `${name} ${predicateOf(application)}`,
    detail: `${summary.text}. Last update: ${updateStateOf(application)}. Revision ${newest.number}: ${describeCause(newest)}, ${summary.age.replace(' ', '\u00a0')} ago.${kept ? ` Not rolled back: ${kept.map(shortUnitName).join(', ')}.` : ''}`,
    failures: failures.flatMap(([of, failure]) => (failure === undefined ? [] : showFailure(cluster, of, failure))),
    advice: adviceOf(application),
    mayPromote: state === 'paused',
    groups: shown.map((group) => describeGroup(group, application, perGroup, cluster)),
    omittedGroups: groups.length - shown.length,
  }
}

type Group = ApplicationStatus['groups'][number]

function describeGroup(group: Group, application: ApplicationStatus, rowsMax: number, cluster: Cluster) {
  const { name, source, isGlobal, size, ready, waitsFor, instances } = group
  const ordered = instances
    .map((instance) => ({ instance, machine: instance.machine && cluster.label(instance.machine) }))
    .sort(
      (one, other) =>
        compareNames(one.instance.unit, other.instance.unit) || compareNames(one.machine ?? '', other.machine ?? ''),
    )
  const shown = takeFirst(ordered, rowsMax, ({ instance }) => stages.indexOf(stageOf(instance, application)))
  const replicas = instances.filter(({ role, unit }) => role === 'regular' && /@\d+\.\w+$/.test(unit)).length
  const isScalable = parseFleetName(name)?.isTemplate === true && !isGlobal && source !== undefined
  const progress = progressOf(instances, application)
  const readiness = `${formatCount(ready)} of ${formatCount(size)} ready${isGlobal ? ', one on each machine' : ''}`
  const done = progress.isUnderWay ? `${formatCount(progress.done)} done, ` : ''
  return {
    name,
    label: shortUnitName(name),
    isGlobal,
    summary: source === undefined ? 'is being removed' : done + readiness,
    progress,
    waitsFor: waitsFor && `The next step waits: ${cluster.withLabels(waitsFor.message)}`,
    /** Present if `scale` can change it. */
    replicas: isScalable && (replicas > 0 || size === 0) ? replicas : undefined,
    instances: shown.map(({ instance, machine }) => ({
      key: isGlobal ? `${instance.unit} ${instance.machine}` : instance.unit,
      unit: instance.unit,
      label: shortUnitName(instance.unit),
      role: instance.role === 'regular' ? undefined : instance.role,
      machine: instance.machine && { id: instance.machine, label: machine },
      revision: instance.revision,
      isCurrent: instance.revision === application.wanted,
      status: instanceStatus(instance),
      detail: cluster.withLabels(
        instance.status.reason?.text ?? (instance.step === undefined ? '' : `${instance.step} under way`),
      ),
    })),
    omitted: instances.length - shown.length,
  }
}

/** An instance that is ready in the middle of its step is not done yet. */
function instanceStatus({ status: { kind }, step }: Group['instances'][number]): Status {
  const status = unitStatuses[kind]
  return status.tone === 'ok' && step !== undefined ? { ...status, tone: 'progress' } : status
}

/** At most `max` items, those of the lowest rank, in their given order. */
function takeFirst<Item>(items: readonly Item[], max: number, rankOf: (item: Item) => number): readonly Item[] {
  if (items.length <= max) return items
  const taken = new Set(items.toSorted((one, other) => rankOf(one) - rankOf(other)).slice(0, max))
  return items.filter((item) => taken.has(item))
}

function summarize(application: ApplicationStatus, cluster: Cluster) {
  const { name, state, wanted, newest, groups } = application
  const { ready, size } = countReady(application)
  const progress = progressOf(instancesOf(application), application)
  const texts: Readonly<Record<ApplicationStatus['state'], string>> = {
    rolling: `${progress.done} of ${pluralize(size, 'instance')} done`,
    paused: `${progress.done} of ${pluralize(size, 'instance')} done`,
    'rolling-back': `${progress.done} of ${pluralize(size, 'instance')} back at revision ${wanted}`,
    done: `${ready} of ${pluralize(size, 'instance')} ready`,
    'rolled-back': `${ready} of ${pluralize(size, 'instance')} ready`,
    halted: `${ready} of ${pluralize(size, 'instance')} ready`,
    destroying: `${pluralize(instancesOf(application).length, 'unit')} left`,
  }
  const failure = state === 'done' && !isFailingLater(application) ? undefined : newest.failure
  const reason = failure
    ? `${shortUnitName(failure.unit)}: ${failure.reason.message}`
    : groups.find(({ waitsFor }) => waitsFor)?.waitsFor?.message
  return {
    name,
    status: healths[application.health],
    update: updates[updateStateOf(application)],
    revision: wanted,
    progress,
    text: texts[state],
    /** Why it has failed, or what it waits for. */
    reason: reason && cluster.withLabels(reason),
    age: formatAge(cluster.nowMs - newest.atMs),
    user: newest.user,
  }
}

const healths: Readonly<Record<ApplicationStatus['health'], Status>> = {
  ready: { tone: 'ok', word: 'Ready' },
  updating: { tone: 'progress', word: 'Updating' },
  degraded: { tone: 'failed', word: 'Degraded' },
  stopped: { tone: 'idle', word: 'Stopped' },
}

const updates: Readonly<Record<ReturnType<typeof updateStateOf>, Status>> = {
  rolling: { tone: 'progress', word: 'Rolling' },
  stuck: { tone: 'waiting', word: 'Stuck' },
  paused: { tone: 'waiting', word: 'Paused' },
  watched: { tone: 'ok', word: 'Watched' },
  done: { tone: 'ok', word: 'Done' },
  'failed later': { tone: 'failed', word: 'Failed later' },
  'rolling-back': { tone: 'failed', word: 'Rolling back' },
  'rolled-back': { tone: 'waiting', word: 'Rolled back' },
  halted: { tone: 'failed', word: 'Halted' },
  destroying: { tone: 'progress', word: 'Removing' },
}

const predicateOf = ({ state, wanted, newest, isStuck }: ApplicationStatus): string =>
  ({
    rolling: isStuck ? `cannot proceed to revision ${wanted}` : `is rolling out revision ${wanted}`,
    paused: `has a canary of revision ${wanted}`,
    'rolling-back': `is rolling back to revision ${wanted}`,
    done: `runs revision ${wanted}`,
    'rolled-back': `is back at revision ${wanted}`,
    halted: `has stopped the update to revision ${newest.number}`,
    destroying: 'is being destroyed',
  })[state]

function adviceOf(application: ApplicationStatus): string | undefined {
  const { state, good, wanted, isRollbackRefused } = application
  if (state === 'paused') return `The update is paused. Promote it to give revision ${wanted} to the other instances.`
  if (state === 'rolled-back' && !isRollbackRefused) return `Apply a corrected version, or stay with revision ${good}.`
  return state === 'halted' || state === 'rolled-back' || isFailingLater(application)
    ? `To go on, ${describeRemedy(haltedRemedy(application))}`
    : undefined
}
