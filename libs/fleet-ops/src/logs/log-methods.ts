/** The methods of `FleetOps` for the logs of units and for the event log. */

import { type EventQuery, isFleetApiError, type MergedLogLine } from '@cluster/fleet-api'
import { requireFound } from '../applications/application-methods.ts'
import { findUpMachine } from '../cluster/find-machine.ts'
import { followEvents, resolveLoggedMachine, selectEvents } from '../cluster/follow-events.ts'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import type { OpsContext } from '../context.ts'
import { FleetOpsError, foundOrThrow } from '../errors.ts'
import type { EventOptions, FleetOps, FollowLogOptions, LogGap, LogOptions } from '../fleet-ops.ts'
import { requireApplicationName, unknownNameError } from '../units/require-name.ts'
import { resolveName } from '../units/resolve-names.ts'
import { readFailureOutput } from './failure-output.ts'
import { toLogSubject } from './log-selection.ts'

export function createLogMethods(base: OpsContext) {
  return {
    async logs(name, { signal, revision, lines, onGap = rejectGap, ...filter } = {}) {
      const context = { ...base, signal }
      const source =
        revision === undefined
          ? streamLines(context, name, { ...filter, onGap, lines: lines ?? 1000 }, false)
          : streamFailedRun(context, name, revision, { ...filter, onGap, lines })
      const all: MergedLogLine[] = []
      for await (const line of source) all.push(line)
      // The stream ends quietly at an abort, and a part of the log must not pass for all of it.
      signal?.throwIfAborted()
      return all
    },
    followLogs: (name, { signal, lines = 10, ...filter } = {}) =>
      streamLines({ ...base, signal }, name, { ...filter, lines }, true),
    async events(name, { signal, ...filter } = {}) {
      const context = { ...base, signal }
      const { named, subject, isMeant, query } = await toEventQuery(context, name, filter)
      const list = async (asked: typeof query) => (await base.fleet.listEvents(asked, signal)).events.filter(isMeant)
      const events = await list(query)
      if (events.length > 0 || named === undefined || named.exists || (await list(subject)).length > 0) return events
      throw await unknownNameError(context, named)
    },
    async *followEvents(name, { signal, ...filter } = {}) {
      const context = { ...base, signal }
      const { isMeant, query } = await toEventQuery(context, name, filter)
      for await (const batch of followEvents(context, query)) yield* batch.filter(isMeant)
    },
  } satisfies Partial<FleetOps>
}

function rejectGap({ machineId, message }: LogGap): never {
  const hint = 'pass onGap to get the other lines'
  throw new FleetOpsError('fleet-ops/incomplete-log', `lines are missing: ${message}`, { machineId, hint })
}

const limitOf = (lines: number | undefined): number | undefined => (lines === Infinity ? undefined : lines)

async function* streamLines(
  context: OpsContext,
  name: string,
  { machine, lines, onGap, ...filter }: FollowLogOptions,
  follow: boolean,
): AsyncGenerator<MergedLogLine> {
  const resolved = await resolveName(context, name, { includesUnreadable: true })
  const machineId = machine && foundOrThrow(findUpMachine(machine, await readKnownMachines(context))).id
  const query = { ...toLogSubject(resolved), ...filter, machineId, lines: limitOf(lines), follow }
  try {
    for await (const event of context.fleet.streamLogs(query, context.signal)) {
      if (event.kind === 'lines') yield* event.lines
      // A machine that the units have left may be gone for good, which must not fail every later call.
      else if (event.kind === 'gap' && !(event.isFormer && onGap === rejectGap))
        onGap?.({ machineId: event.machineId, message: event.message })
    }
  } catch (error) {
    const isUnknown = !resolved.exists && isFleetApiError(error) && error.answer?.status === 409
    throw isUnknown ? await unknownNameError(context, resolved) : error
  }
}

async function* streamFailedRun(
  context: OpsContext,
  typed: string,
  revision: number,
  { machine, lines, onGap, ...filter }: LogOptions,
): AsyncGenerator<MergedLogLine> {
  if (machine !== undefined)
    throw new FleetOpsError('fleet-ops/invalid-argument', 'logs: options.machine does not go with options.revision')
  const name = await requireApplicationName(context, typed)
  const history = await requireFound(context, name, context.fleet.applicationHistory(name, context.signal))
  const failure = history.find(({ number }) => number === revision)?.failure
  if (failure === undefined)
    throw new FleetOpsError('fleet-ops/not-found', `${name} has no failed revision ${revision}`, {
      hint: 'see history',
    })
  for await (const event of readFailureOutput(context, failure, { ...filter, lines: limitOf(lines) })) {
    if (event.kind === 'lines') yield* event.lines
    else onGap?.({ machineId: failure.machine, message: event.message })
  }
}

async function toEventQuery(context: OpsContext, name: string | undefined, { machine, sinceMs }: EventOptions) {
  const selection = await selectEvents(context, name)
  const machineId = machine && foundOrThrow(resolveLoggedMachine(machine, await readKnownMachines(context)))
  const query: EventQuery = { ...selection.subject, machineId, sinceMs: sinceMs && Math.floor(sinceMs) }
  return { ...selection, query }
}
