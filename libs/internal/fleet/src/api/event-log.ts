/** `GET events`, an extension of fleet's API: reads the event log. */

import type { EventQuery, RecordedEvent } from '@cluster/fleet-api'
import { describeEvent, lastTimeOf } from '@cluster/fleet-api'
import { toRevision } from '@cluster/kv/internal'
import { isClusterError } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import { checkUnitName, parseFleetName } from '@cluster/unit-file/internal'
import type { StoredEventLog } from '../registry/event-store.ts'
import { sanitizeLine } from '../registry/stored-value.ts'
import { forEachYielding, runYielding } from '../yielding.ts'
import { agentOnlyDenialMessage } from './access.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'

type SelectedEvent = Omit<RecordedEvent, 'text'>

const listedMax = 10_000
/** How long a request with `after` waits for the first change, and then for further ones. */
const [waitMs, gatherMs] = [5000, 200]

export const listEvents: RouteHandler<'listEvents'> = async (context, { input: query, signal, whileIdle }) => {
  const { unit, after } = query
  if (context.agent !== undefined) return errorReply(403, agentOnlyDenialMessage)
  const named = unit === undefined ? undefined : checkUnitName(unit)
  if (named?.ok === false) return errorReply(400, named.error.message)
  // Read the cursor first: an event that is written meanwhile may be listed twice, but is never left out.
  const revision = await context.registry.eventLog.readRevision(signal)
  const changes =
    after === undefined || after > revision ? undefined : await whileIdle(readChanges(context, after, signal))
  const logs = changes?.logs ?? (await readLogs(context, query, signal))
  const { events, count } = await runYielding(selectNewest(logs, query), signal)
  const oldestMs = lastTimeOf(events.at(-(query.limit || listedMax)) ?? { atMs: 0 })
  const listed: RecordedEvent[] = []
  const list = (event: SelectedEvent): void => {
    if (lastTimeOf(event) >= oldestMs) listed.push({ ...event, text: sanitizeLine(describeEvent(event.fact)) })
  }
  await runYielding(forEachYielding(events, 1000, list), signal)
  return {
    events: listed,
    isTruncated: listed.length < count || undefined,
    cursor: changes?.revision ?? revision,
  }
}

/** The newest `listedMax` events that match, oldest first, and the count of all that match. No sort has many more. */
function* selectNewest(logs: readonly StoredEventLog[], query: EventQuery) {
  const newestOf = (all: SelectedEvent[]) =>
    all.sort((one, other) => lastTimeOf(one) - lastTimeOf(other)).slice(-listedMax)
  let events: SelectedEvent[] = []
  let count = 0
  const add = (log: StoredEventLog): void => {
    const selected = selectEvents(log, query)
    count += selected.length
    events.push(...selected)
    if (events.length > listedMax * 1.5) events = newestOf(events)
  }
  yield* forEachYielding(logs, 500, add, (log) => log.events.length)
  return { events: newestOf(events), count }
}

async function readLogs({ registry: { eventLog } }: ApiContext, { unit }: EventQuery, signal: AbortSignal) {
  if (unit === undefined || parseFleetName(unit)?.isTemplate === true) return await eventLog.readAll(signal)
  const log = await eventLog.read({ subjectKind: 'unit', subject: unit }, signal)
  return log === undefined ? [] : [log]
}

/** The logs that were written after a revision; `undefined` if the store's history does not reach back that far. */
async function readChanges({ registry, clock }: ApiContext, after: number, signal: AbortSignal) {
  const done = new AbortController()
  const stop = (): void => done.abort()
  signal.addEventListener('abort', stop, { signal: done.signal })
  void clock.sleep(waitMs, done.signal).then(stop)
  const latest = new Map<string, StoredEventLog>()
  let revision: number | undefined
  try {
    for await (const batch of registry.eventLog.watch(toRevision(after), done.signal)) {
      if (revision === undefined) void clock.sleep(gatherMs, done.signal).then(stop)
      for (const log of batch.logs) latest.set(`${log.subjectKind}/${log.subject}`, log)
      revision = batch.revision
    }
    return { logs: [...latest.values()], revision }
  } catch (error) {
    if (isClusterError(error, 'kv/compacted')) return undefined
    throw error
  } finally {
    stop()
  }
}

function selectEvents(log: StoredEventLog, query: EventQuery): readonly SelectedEvent[] {
  const { subjectKind, subject, application, events } = log
  const { unit, machineId, sinceMs = 0, untilMs = Infinity } = query
  const owner = subjectKind === 'application' ? subject : application
  if (unit !== undefined && !(subjectKind === 'unit' && [subject, groupOf(subject)].includes(unit))) return []
  if (query.application !== undefined && owner !== query.application) return []
  const isOfMachine = machineId === undefined || (subjectKind === 'machine' && subject === machineId)
  return events
    .filter((event) => lastTimeOf(event) >= sinceMs && lastTimeOf(event) <= untilMs)
    .filter((event) => isOfMachine || event.machineId === machineId || JSON.stringify(event.fact).includes(machineId))
    .map((event) => ({ ...event, subjectKind, subject, application }))
}
