/** `units/N/log`, an extension of fleet's API: fetches a unit's log from the machine that runs it. */

import type { FleetLogLine } from '@cluster/fleet-api'
import { isClusterError } from '@cluster/prelude'
import { FleetError } from '../errors.ts'
import { followWaitMs, type LogQuery, logLinesMax, messageLengthMax } from '../remote-logs.ts'
import { epsilonMs, followLines, type LogReader, readPastLines } from '../streams/machine-log.ts'
import type { RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'
import { lookUpUnit, unitNotFoundReply } from './units.ts'

export const readLog: RouteHandler<'readLog'> = async (context, call) => {
  const { registry, logs, streams } = context
  const { name, input, request, signal, user, guard } = call
  if (logs === undefined) return errorReply(404, '')
  // `?follow` needs no value.
  const { lines = 10, afterMs, machineId, follow = request.query.has('follow') } = input
  const stored = await lookUpUnit(registry, name, signal)
  if (stored === undefined) return unitNotFoundReply()
  const own = stored.units.get(name)?.machine
  const reportingMachines = [...(stored.states.get(name)?.keys() ?? [])].sort()
  const machine = machineId ?? own ?? reportingMachines[0]
  if (machine === undefined) return errorReply(409, `no machine has ${name}`)
  const refusal = guard({ action: 'read', logOf: machine })
  if (refusal !== undefined) return refusal
  if ((await registry.readMachine(machine, signal)) === undefined) {
    return errorReply(409, `there is no machine ${machine}, or it is lost`)
  }
  try {
    const query = { unit: name, lines: Math.min(lines, logLinesMax), afterMs }
    const reading = streams?.reaches(machine)
      ? readOnStream(
          { ...context, logs, streams, user, nextTurn: call.nextTurn },
          machine,
          { ...query, follow },
          signal,
        )
      : (follow ? logs.follow : logs.read)(machine, query, user, signal)
    return { machineId: machine, lines: await call.whileIdle(reading) }
  } catch (error) {
    if (!isClusterError(error, 'fleet/no-log') && !isClusterError(error, 'fleet/stream')) throw error
    return errorReply(409, [error.message, ...(error.hint === undefined ? [] : [error.hint])].join('; '))
  }
}

/** Reads the last lines. With `follow`, it waits for one if there is none. */
async function readOnStream(
  reader: LogReader,
  machine: string,
  { unit, lines, afterMs, follow }: LogQuery & { readonly follow: boolean },
  signal: AbortSignal,
): Promise<readonly FleetLogLine[]> {
  const release = reader.streams.admitReader(reader.user)
  if (release === undefined) throw new FleetError('fleet/stream', `user ${reader.user} reads too many logs at once`)
  const ended = new AbortController()
  for (const cause of [signal, reader.streams.closed])
    cause.addEventListener('abort', () => ended.abort(), { signal: ended.signal })
  void reader.clock.sleep(followWaitMs, ended.signal).then(() => ended.abort())
  const query = { units: [unit], sinceMs: afterMs === undefined ? undefined : afterMs + epsilonMs }
  const found: FleetLogLine[] = []
  const collect = (batch: readonly FleetLogLine[]): void => {
    for (const line of batch.slice(0, lines - found.length))
      found.push({ ...line, message: line.message.slice(0, messageLengthMax) })
  }
  try {
    const { batches, endMs } = await readPastLines(reader, machine, { ...query, lines }, ended.signal)
    for await (const batch of batches) collect(batch)
    if (found.length > 0 || !follow) return found
    const news = followLines(reader, machine, { ...query, sinceMs: endMs + epsilonMs }, ended.signal)
    // The client goes on after the time of the last line, so it must get all lines that have this time: read them again.
    const hasNews = await news[Symbol.asyncIterator]()
      .next()
      .then(
        ({ done }) => !done,
        () => false,
      )
    if (!hasNews) return []
    await reader.clock.sleep(1, ended.signal)
    for await (const batch of (await readPastLines(reader, machine, { ...query, lines }, ended.signal)).batches)
      collect(batch)
    return found
  } finally {
    ended.abort()
    release()
  }
}
