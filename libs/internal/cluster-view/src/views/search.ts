/** What the palette finds for a text: `web`, `why search`, `drain fra-b1`. */
import { compareNames, isTemplate } from '@cluster/fleet-ops/internal'
import type { Action } from '../actions.ts'
import type { Cluster } from '../cluster.ts'
import { machineStatus, type Status } from '../status.ts'
import { capitalize, shortUnitName } from '../text.ts'
import { computedView } from '../view.ts'
import { actionsFor, type MachineActions } from './machines.ts'

type Subject = {
  readonly kind: 'unit' | 'machine' | 'application'
  /** A unit's or application's name, or a machine's ID. */
  readonly name: string
  readonly title: string
}

export type SearchResult = {
  readonly key: string
  readonly title: string
  readonly status?: Status | undefined
  readonly target:
    | (Omit<Subject, 'title'> & { readonly tab?: 'log' })
    | { readonly kind: 'action'; readonly action: Action }
}

const resultsMax = { unit: 6, machine: 4, application: 3, action: 6 }

/** Subjects whose names contain every word, best first. A word that begins a verb may stand for that verb instead. */
export const searchView = computedView((cluster, text: string): readonly SearchResult[] => {
  const words = text.toLowerCase().match(/\S+/g) ?? []
  if (words.length === 0) return []
  const subjects = listSubjects(cluster)
  const named = findSubjects(subjects, words)
  const found = (['application', 'unit', 'machine'] as const).flatMap((kind) =>
    named.filter(({ subject }) => subject.kind === kind).slice(0, resultsMax[kind]),
  )
  const results = found
    .sort((one, other) => one.rank - other.rank)
    .map(({ subject: { title, ...target } }): SearchResult => {
      const { tone, word } = statusOf(cluster, target) ?? {}
      return { key: `${target.kind} ${target.name}`, title, status: tone && word ? { tone, word } : undefined, target }
    })
  const asked = words.flatMap((word, index) =>
    verbs
      .filter((verb) => word.length > 1 && verb.word.startsWith(word))
      .flatMap((verb) => offer(cluster, [verb], findSubjects(subjects, words.toSpliced(index, 1)))),
  )
  const release: readonly SearchResult[] =
    cluster.details.brake?.kind === 'held' && words.every((word) => 'release the brake'.includes(word))
      ? [{ key: 'release', title: 'Release the brake', target: { kind: 'action', action: { kind: 'release-brake' } } }]
      : []
  const offered = [...release, ...(asked.length > 0 ? asked : offer(cluster, suggested, found.slice(0, 1)))]
  return [...results, ...new Map(offered.slice(0, resultsMax.action).map((each) => [each.key, each])).values()]
})

function listSubjects({ units, machines, details, label }: Cluster): readonly Subject[] {
  return [
    ...details.applications.map(({ name }): Subject => ({ kind: 'application', name, title: name })),
    ...Array.from(units.keys(), (name): Subject => ({ kind: 'unit', name, title: shortUnitName(name) })),
    ...Array.from(machines.keys(), (name): Subject => ({ kind: 'machine', name, title: label(name) })),
  ]
}

type Match = { readonly subject: Subject; readonly rank: number }

/** The whole name comes before its beginning, that before any part, and a short name before a long one. */
function findSubjects(subjects: readonly Subject[], words: readonly string[]): readonly Match[] {
  const [first = ''] = words
  return subjects
    .flatMap((subject) => {
      const [title, name] = [subject.title.toLowerCase(), subject.name.toLowerCase()]
      // Almost every short word occurs in some ID, and in the suffix of every service.
      const matches = (word: string) => title.includes(word) || (word.length >= 6 && name.startsWith(word))
      if (!words.every(matches)) return []
      return { subject, rank: title === first || name === first ? 0 : title.startsWith(first) ? 1 : 2 }
    })
    .sort(
      ({ rank, subject: { title } }, other) =>
        rank - other.rank || title.length - other.subject.title.length || compareNames(title, other.subject.title),
    )
}

function statusOf(cluster: Cluster, { kind, name }: Omit<Subject, 'title'>): Status | undefined {
  const machine = kind === 'machine' ? cluster.machines.get(name) : undefined
  return kind === 'unit' && !isTemplate(name) ? cluster.unitStatus(name) : machine && machineStatus(machine)
}

type Verb = {
  readonly word: string
  readonly kind: Subject['kind']
  readonly title: string
  /** `undefined` if the verb makes no sense for the subject now. */
  readonly target: (cluster: Cluster, name: string) => SearchResult['target'] | undefined
}

const isLaunched = ({ units }: Cluster, name: string): boolean => units.get(name)?.targetState === 'launched'

const unitVerb = (kind: 'start' | 'restart' | 'stop' | 'destroy', applies: typeof isLaunched): Verb =>
  actionVerb('unit', capitalize(kind), (cluster, name) => applies(cluster, name) && { kind, units: [name] })

const machineVerb = (kind: keyof MachineActions): Verb =>
  actionVerb('machine', capitalize(kind), ({ machines }, id) => {
    const machine = machines.get(id)
    return machine && actionsFor([machine])[kind]
  })

type ActionFor = (cluster: Cluster, name: string) => Action | false | undefined

const actionVerb = (kind: Subject['kind'], title: string, actionFor: ActionFor): Verb => ({
  word: title.toLowerCase().replace(' ', ''),
  kind,
  title,
  target(cluster, name) {
    const action = actionFor(cluster, name)
    return action ? { kind: 'action', action } : undefined
  },
})

const canStart = (cluster: Cluster, name: string): boolean =>
  !isTemplate(name) && cluster.unitStatus(name)?.kind !== 'running'
const applicationOf = ({ details }: Cluster, name: string) => details.applications.find((each) => each.name === name)

const verbs: readonly Verb[] = [
  { word: 'why', kind: 'unit', title: 'Explain', target: (_, name) => ({ kind: 'unit', name }) },
  {
    word: 'logs',
    kind: 'unit',
    title: 'Log of',
    target: (_, name) => ({ kind: 'unit', name, tab: 'log' }),
  },
  {
    word: 'logs',
    kind: 'application',
    title: 'Log of',
    target: (_, name) => ({ kind: 'application', name, tab: 'log' }),
  },
  unitVerb('start', canStart),
  unitVerb('restart', isLaunched),
  unitVerb('stop', isLaunched),
  unitVerb('destroy', () => true),
  ...(['drain', 'cordon', 'reboot', 'uncordon'] as const).map(machineVerb),
  actionVerb('application', 'Promote', (cluster, application) =>
    applicationOf(cluster, application)?.state === 'paused' ? { kind: 'promote', application } : undefined,
  ),
  actionVerb('application', 'Roll back', (cluster, application) =>
    (applicationOf(cluster, application)?.newest.number ?? 0) > 1 ? { kind: 'rollback', application } : undefined,
  ),
]

/** Offered for the best match without being asked for. */
const suggested = verbs.filter(({ word }) => !['why', 'destroy', 'reboot'].includes(word))

function offer(cluster: Cluster, among: readonly Verb[], matches: readonly Match[]): readonly SearchResult[] {
  const results: SearchResult[] = []
  for (const { subject } of matches) {
    for (const { word, kind, title, target: targetOf } of among) {
      const target = kind === subject.kind ? targetOf(cluster, subject.name) : undefined
      if (target) results.push({ key: `${word} ${subject.name}`, title: `${title} ${subject.title}`, target })
    }
    if (results.length >= resultsMax.action) break
  }
  return results
}
