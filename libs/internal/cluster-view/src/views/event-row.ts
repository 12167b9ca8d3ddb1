/** An entry of the event log as a sentence with a tone. */

import type { EventFact, RecordedEvent } from '@cluster/fleet-api'
import { eventSentence } from '@cluster/fleet-api'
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
  /** Of its latest occurrence. */
  readonly atMs: number
  /** Whether the time of day is enough to date it, by the server's clock. */
  readonly isRecent: boolean
  readonly repeats: { readonly count: number; readonly sinceMs: number } | undefined
}

const recentMs = 20 * 3_600_000

/** The kinds of events by their tone. Other kinds are `idle`. */
const tones: readonly (readonly [Tone, readonly EventFact['kind'][]])[] = [
  ['failed', ['failed', 'ended', 'interrupted', 'lost', 'halted', 'rolling-back', 'failed-later']],
  ['waiting', ['waits', 'unplaced', 'step-waits', 'reboot-waits', 'paused', 'brake']],
  ['waiting', ['not-ready', 'restarted', 'rolled-back', 'restored', 'dropped', 'move-dropped']],
  ['progress', ['step', 'draining', 'rolling', 'destroying', 'reboot-leaving', 'reboot-cleared', 'reboot-settling']],
  ['ok', ['ready', 'up', 'done', 'placed', 'moved', 'succeeded', 'brake-ended', 'rebooted']],
]

/** Identifies an entry across its repeats. The key of an entry for several machines is a prefix of those for one. */
export const eventKey = ({ subjectKind, subject, atMs, text, machineId = '' }: RecordedEvent): string =>
  `${subjectKind} ${subject} ${atMs} ${text} @${machineId}`

export function toEventRow(event: RecordedEvent, cluster: Cluster): EventRow {
  const { fact, subjectKind, machineId, atMs, count, lastAtMs = atMs } = event
  const [link, head, detail = ''] = eventSentence(fact)
  const hasVerdicts = fact.kind === 'unplaced' && fact.objections?.length !== 0
  const [, , brief = detail] = hasVerdicts ? eventSentence({ ...fact, objections: undefined }) : []
  const machine = event.isOnManyMachines ? 'several machines' : machineId && cluster.label(machineId)
  const hasPlace = machine && subjectKind === 'unit' && fact.kind !== 'moved'
  return {
    key: eventKey(event),
    tone: tones.find(([, kinds]) => kinds.includes(fact.kind))?.[0] ?? 'idle',
    subject: subjectOf(event, cluster),
    text: cluster.withLabels(link + (fact.kind === 'unknown' ? event.text : head)) + (hasPlace ? ` on ${machine}` : ''),
    detail: cluster.withLabels(detail),
    brief: cluster.withLabels(brief),
    lastLine: event.lastLine,
    application: subjectKind === 'application' ? event.subject : (event.application ?? ''),
    user: 'user' in fact ? fact.user : undefined,
    atMs: lastAtMs,
    isRecent: cluster.nowMs - lastAtMs < recentMs,
    repeats: count === undefined ? undefined : { count, sinceMs: atMs },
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
