/** `units/N/log`, an extension of fleet's API: fetches a unit's log from the machine that runs it. */

import { isClusterError } from '@cluster/prelude'
import { logLinesMax, readRecentLines } from '../streams/recent-lines.ts'
import { isAdmin } from './access.ts'
import type { RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'
import { lookUpUnit, unitNotFoundReply } from './units.ts'

export const readLog: RouteHandler<'readLog'> = async (context, call) => {
  const { registry, streams } = context
  const { name, input, request, signal, user, guard } = call
  if (streams === undefined) return errorReply(404, '')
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
    const reader = { ...context, streams, user, isAdmin: isAdmin(call), nextTurn: call.nextTurn }
    const reading = readRecentLines(reader, machine, { ...query, follow }, signal)
    return { machineId: machine, lines: await call.whileIdle(reading) }
  } catch (error) {
    if (!isClusterError(error, 'fleet/stream')) throw error
    return errorReply(409, `cannot read the log on machine ${machine}: ${error.message}`)
  }
}
