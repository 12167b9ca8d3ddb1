/** `units/N/log`: what a unit has logged, from the machine that runs it. An addition to fleet's API. */
import { encodeLog } from '@cluster/fleet-api'
import type { HttpRequest, HttpResponse } from '@cluster/http'
import { isClusterError } from '@cluster/prelude'
import { logLinesMax } from '../remote-logs.ts'
import type { Guard } from './access.ts'
import { errorAnswer, jsonAnswer } from './answers.ts'
import type { ApiContext } from './context.ts'
import { badMachineId, isMachineId } from './cordons.ts'
import { canExist, noSuchUnit } from './units.ts'

/**
 * `lines`: the latest so many, default 10. `after`: only what is younger, in milliseconds since 1970. `machineID`: that
 * machine, whether or not it has the unit now.
 */
export async function readLog(
  { registry, logs }: ApiContext,
  request: HttpRequest,
  name: string,
  guard: Guard,
): Promise<HttpResponse> {
  if (logs === undefined) return errorAnswer(404, '')
  const { query, signal } = request
  const [lines, after] = [query.get('lines') ?? '10', query.get('after') ?? '']
  if (!/^\d{1,6}$/.test(lines) || !/^(\d{1,15}(\.\d{1,6})?)?$/.test(after)) {
    return errorAnswer(400, '"lines" is a number, and "after" a time in milliseconds since 1970')
  }
  const asked = query.get('machineID') ?? ''
  if (asked !== '' && !isMachineId(asked)) return errorAnswer(400, badMachineId)
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, signal)
  if (stored === undefined) return noSuchUnit()
  const own = stored.units.get(name)?.machine
  const havers = [...(stored.states.get(name)?.keys() ?? [])].sort()
  const machine = asked !== '' ? asked : (own ?? havers[0])
  if (machine === undefined) return errorAnswer(409, `no machine has ${name}`)
  const refusal = guard({ action: 'read', logOf: machine })
  if (refusal !== undefined) return refusal
  if ((await registry.readMachine(machine, signal)) === undefined) {
    return errorAnswer(409, `there is no machine ${machine}, or it is lost`)
  }
  try {
    const found = await logs.read(
      machine,
      { unit: name, lines: Math.min(Number(lines), logLinesMax), afterMs: after === '' ? undefined : Number(after) },
      signal,
    )
    return jsonAnswer(encodeLog({ machineId: machine, lines: found }))
  } catch (error) {
    if (!isClusterError(error, 'fleet/no-log')) throw error
    return errorAnswer(409, [error.message, ...(error.hint === undefined ? [] : [error.hint])].join('; '))
  }
}
