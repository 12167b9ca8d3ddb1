/** `units/N/log`: what a unit has logged, from the machine that runs it. An addition to fleet's API. */
import { isClusterError } from '@cluster/prelude'
import { logLinesMax } from '../remote-logs.ts'
import type { RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'
import { canExist, noSuchUnit } from './units.ts'

export const readLog: RouteHandler<'readLog'> = async ({ registry, logs }, { name, input, signal, guard }) => {
  if (logs === undefined) return errorReply(404, '')
  const { lines = 10, afterMs, machineId } = input
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, signal)
  if (stored === undefined) return noSuchUnit()
  const own = stored.units.get(name)?.machine
  const havers = [...(stored.states.get(name)?.keys() ?? [])].sort()
  const machine = machineId ?? own ?? havers[0]
  if (machine === undefined) return errorReply(409, `no machine has ${name}`)
  const refusal = guard({ action: 'read', logOf: machine })
  if (refusal !== undefined) return refusal
  if ((await registry.readMachine(machine, signal)) === undefined) {
    return errorReply(409, `there is no machine ${machine}, or it is lost`)
  }
  try {
    const found = await logs.read(machine, { unit: name, lines: Math.min(lines, logLinesMax), afterMs }, signal)
    return { machineId: machine, lines: found }
  } catch (error) {
    if (!isClusterError(error, 'fleet/no-log')) throw error
    return errorReply(409, [error.message, ...(error.hint === undefined ? [] : [error.hint])].join('; '))
  }
}
