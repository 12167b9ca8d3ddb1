/** An entry of the event log as a sentence with a tone. */
import type { RecordedEvent } from '@cluster/fleet-api/browser'
import type { Cluster } from '../cluster.ts'
import type { Tone } from '../status.ts'
import { shortUnitName } from '../text.ts'

/** The sentence is `subject.label` followed by `text`. */
export type EventRow = {
  readonly key: string
  readonly tone: Tone
  /** `name` is that of the unit or application, or the machine's ID. `exists`: the cluster still has it. */
  readonly subject: {
    readonly kind: RecordedEvent['subjectKind']
    readonly name: string
    readonly label: string
    readonly exists: boolean
  }
  readonly text: string
  /** The reason; empty if there is none. */
  readonly detail: string
  /** The reason without the verdicts of the single machines, for a narrow list. */
  readonly brief: string
  /** The last line of the unit's log. */
  readonly lastLine: string | undefined
  /** The application of the unit; empty if there is none. */
  readonly application: string
  /** The user who made the request. */
  readonly user: string | undefined
  readonly atMs: number
  /** Whether the time of day is enough to date it, by the server's clock. */
  readonly isRecent: boolean
  readonly repeats: { readonly count: number; readonly lastAtMs: number } | undefined
}

const recentMs = 20 * 3_600_000

/** By the kind of an event. Other kinds are `idle`. */
const tones: ReadonlyMap<string, Tone> = new Map(
  (
    [
      ['failed', ['failed', 'ended', 'lost', 'halted', 'rolling-back']],
      [
        'waiting',
        ['waits', 'not-ready', 'restarted', 'paused', 'rolled-back', 'restored', 'dropped', 'brake', 'reboot-waits'],
      ],
      [
        'progress',
        ['step', 'draining', 'rolling', 'destroying', 'reboot-leaving', 'reboot-cleared', 'reboot-settling'],
      ],
      ['ok', ['ready', 'up', 'done', 'placed', 'moved', 'succeeded', 'brake-ended', 'rebooted']],
    ] as const
  ).flatMap(([tone, kinds]) => kinds.map((kind) => [kind, tone] as const)),
)

/** The kinds whose text needs a verb to follow its subject. */
const verbs: ReadonlyMap<string, string> = new Map([
  ...['ready', 'not-ready', 'lost', 'draining'].map((kind) => [kind, 'is '] as const),
  ...['placed', 'unloaded', 'destroyed', 'restarted', 'cordoned', 'uncordoned'].map((kind) => [kind, 'was '] as const),
])

/** Identifies an entry across its repeats. The key of an entry for several machines is a prefix of those for one. */
export const eventKey = ({ subjectKind, subject, atMs, text, machineId = '' }: RecordedEvent): string =>
  `${subjectKind} ${subject} ${atMs} ${text} @${machineId}`

export function toEventRow(event: RecordedEvent, cluster: Cluster): EventRow {
  const { kind, subjectKind, machineId, atMs, count, lastAtMs = atMs } = event
  const [head = '', ...reasons] = event.text.split(': ')
  const machine = event.isOnManyMachines ? 'several machines' : machineId && cluster.label(machineId)
  const hasPlace = machine && subjectKind === 'unit' && !(machineId && head.includes(machineId))
  const isClause = subjectKind === 'application' ? !kind.startsWith('destroy') : subjectKind === 'cluster'
  const predicate =
    kind === 'step'
      ? ` begins its ${head}`
      : kind === 'leader'
        ? ` ${head}`
        : isClause || ['requested', 'restored'].includes(kind) || head.startsWith('its ') || head === 'reboot'
          ? `: ${head}`
          : ` ${verbs.get(kind) ?? ''}${head}`
  const detail = cluster.withLabels(reasons.join(': '))
  return {
    key: eventKey(event),
    tone: tones.get(kind) ?? 'idle',
    subject: subjectOf(event, cluster),
    text: cluster.withLabels(predicate) + (hasPlace ? ` on ${machine}` : ''),
    detail,
    brief: detail.replace(/(?<=no machine can run it) \(.*/s, ''),
    lastLine: event.lastLine,
    application: subjectKind === 'application' ? event.subject : (event.application ?? ''),
    user: event.user,
    atMs,
    isRecent: cluster.nowMs - atMs < recentMs,
    repeats: count === undefined ? undefined : { count, lastAtMs },
  }
}

function subjectOf({ subjectKind: kind, subject: name, machineId }: RecordedEvent, cluster: Cluster) {
  const machine = (id: string) =>
    ({ kind: 'machine', name: id, label: cluster.label(id), exists: cluster.machines.has(id) }) as const
  switch (kind) {
    case 'unit':
      return { kind, name, label: shortUnitName(name), exists: cluster.units.has(name) }
    case 'application':
      return { kind, name, label: name, exists: cluster.details.applications.some((each) => each.name === name) }
    case 'machine':
      return machine(name)
    case 'cluster':
      return machineId === undefined ? { kind, name, label: 'Cluster', exists: false } : machine(machineId)
    default:
      return kind satisfies never
  }
}
