/**
 * Stores records so that fleetd of cluster version 2 reads them too, and reads what that version has stored. It has
 * sentences where this version has facts, and other names for three fields. A record gets both the sentence and the
 * fact. An older leader writes it back without the fact, and the sentence is then all that is left.
 *
 * @see docs/decisions/044-cluster-version.md
 */
import type { EventFact } from '@cluster/fleet-api'
import { describeEvent } from '@cluster/fleet-api/internal'
import {
  describeInstanceFailure,
  describeRevisionCause,
  describeStepCause,
  describeWait,
  type InstanceFailure,
  type RevisionCause,
} from '@cluster/rollout'
import { isJsonObject } from './stored-value.ts'

type Fields = Readonly<Record<string, unknown>>
type Change = (fields: Fields) => Fields

/** Converts between a record and its stored JSON. `write` gets a valid record, and `read` gets any JSON. */
export type StoredForm = { readonly write: (json: unknown) => unknown; readonly read: (json: unknown) => unknown }

/** The changes of the objects at one path. A list on the path stands for each of its items. */
type Rule = { readonly path: readonly string[]; readonly write: Change; readonly read: Change }

function changeAt(json: unknown, path: readonly string[], change: Change): unknown {
  if (Array.isArray(json)) return json.map((item) => (Array.isArray(item) ? item : changeAt(item, path, change)))
  if (!isJsonObject(json)) return json
  const fields: Fields = { ...json }
  const [name, ...rest] = path
  if (name === undefined) return change(fields)
  return fields[name] === undefined ? json : { ...fields, [name]: changeAt(fields[name], rest, change) }
}

const formOf = (...rules: readonly Rule[]): StoredForm => ({
  write: (record) => rules.reduce((json, { path, write }) => changeAt(json, path, write), record),
  read: (stored) => rules.reduce((json, { path, read }) => changeAt(json, path, read), stored),
})

function renamed(path: readonly string[], name: string, storedName: string): Rule {
  const rename =
    (from: string, to: string): Change =>
    ({ [from]: value, ...others }) =>
      value === undefined ? others : { ...others, [to]: value }
  return { path, write: rename(name, storedName), read: rename(storedName, name) }
}

/** The field `name` holds the sentence, and `NAMEFact` the fact. */
function withSentence<Fact>(
  path: readonly string[],
  name: string,
  describe: (fact: Fact) => string,
  parse: (text: string) => object | undefined = () => undefined,
): Rule {
  const factName = `${name}Fact`
  return {
    path,
    // The cast is safe, because the codec has checked the record against its schema.
    write: ({ [name]: fact, ...others }) =>
      fact === undefined ? others : { ...others, [name]: describe(fact as Fact), [factName]: fact },
    read(fields) {
      const text = fields[name]
      if (typeof text !== 'string') return fields
      return { ...fields, [name]: fields[factName] ?? parse(text) ?? { kind: 'unknown', text } }
    },
  }
}

const failureAt = (...path: readonly string[]): Rule => ({
  path,
  // The cast is safe, as above.
  write: (failure) => ({ ...failure, text: describeInstanceFailure(failure['reason'] as InstanceFailure) }),
  read: (failure) => ({ reason: { kind: 'failed', detail: failure['text'] }, ...failure }),
})

function parseRevisionCause(stored: string): RevisionCause | undefined {
  const [command, ...words] = stored.split(/,? /)
  const flag = (word: string) => words.includes(word) || undefined
  const [first = '', to, , ...kept] = words
  if (command === 'apply') return { kind: command, isRestart: flag('--restart'), isRetry: flag('--retry') }
  if (command === 'secret') return { kind: command, name: first }
  if (command !== 'rollback' || !Number.isInteger(Number(to))) return undefined
  return { kind: command, to: Number(to), kept: kept.length === 0 ? undefined : kept }
}

/** The planner tells only an operator's requests apart. It shows the other causes, and decides nothing by them. */
const parseStepCause = (stored: string) =>
  ['move', 'restart', 'rebalance'].includes(stored) ? { kind: stored } : undefined

export const applicationForm = formOf(
  withSentence(['revisions'], 'cause', describeRevisionCause, parseRevisionCause),
  failureAt('revisions', 'failure'),
  failureAt('rollbackFailure'),
)

export const groupStepsForm = formOf(
  withSentence(['steps'], 'cause', describeStepCause, parseStepCause),
  withSentence([], 'waitsFor', describeWait),
  renamed(['recoveries'], 'instance', 'member'),
)

export const rebootSlotsForm = formOf(
  ...[[], ['slots'], ['waits']].map((path) => withSentence(path, 'waitsFor', describeWait)),
)

export const machineRecordForm = formOf(renamed([], 'isAgent', 'agent'), renamed([], 'isShutDown', 'shutDown'))

export const namePageForm = formOf(renamed([], 'instances', 'members'))

export const eventLogForm = formOf({
  path: ['events'],
  write({ fact, ...event }) {
    // The cast is safe: the writer of events passes an `EventLog`.
    const known = fact as EventFact
    const isKept = known.kind !== 'unknown'
    return { ...event, kind: known.kind, text: describeEvent(known), fact: isKept ? fact : undefined }
  },
  read: (event) =>
    typeof event['text'] === 'string' ? { fact: { kind: 'unknown', text: event['text'] }, ...event } : event,
})
