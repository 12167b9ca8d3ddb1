/** The log of a unit on another machine, through fleetd: that needs no ssh, and works wherever the cluster does. */
import { type FleetLogLine, type FleetLogQuery, isFleetApiError } from '@cluster/fleet-api'
import { type LogPlace, type LogRequest, logForms, namedMachine } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'

const linesMax = 1000
const lookAgainMs = 1000

/**
 * Prints the latest lines, and with `follow` those to come. `unsupported`: fleetd cannot give them, or not in this form.
 */
export async function printFleetLog(
  context: FleetContext,
  { unit, machineId }: LogPlace,
  { lines = linesMax, sinceMs, follow, form }: LogRequest,
): Promise<number | 'unsupported'> {
  const { io, fleet, clock, signal } = context
  const render = logForms.get(form)
  if (render === undefined) return 'unsupported'
  const first = await readFleetLog(context, unit, { lines, afterMs: sinceMs, machineId })
  if (first === 'unsupported') return first
  const machine = namedMachine(machineId, await fleet.listMachines(signal))
  const print = (found: readonly FleetLogLine[]): void => {
    for (const line of found) io.stdout.write(`${render({ ...line, unit }, machine)}\n`)
  }
  print(first)
  if (lines > linesMax && first.length === linesMax) {
    io.stderr.write(`fleetd gives the latest ${linesMax} lines; --sudo reads more, by SSH\n`)
  }
  // Where there was nothing all is new, whatever the clocks say.
  let afterMs = first.at(-1)?.timeMs ?? (lines === 0 ? clock.nowMs() : sinceMs)
  while (follow) {
    await clock.sleep(lookAgainMs, signal)
    signal.throwIfAborted()
    // A machine or a fleetd that is away for a moment ends nothing.
    const next = await readFleetLog(context, unit, { lines: linesMax, afterMs, machineId })
    if (next === 'unsupported') continue
    print(next)
    afterMs = next.at(-1)?.timeMs ?? afterMs
  }
  return 0
}

/** What fleetd gives of a log; `unsupported` where it cannot. */
export async function readFleetLog(
  { io, fleet, signal }: FleetContext,
  unit: string,
  query: FleetLogQuery,
): Promise<readonly FleetLogLine[] | 'unsupported'> {
  try {
    const log = await fleet.readLog(unit, query, signal)
    return log.lines
  } catch (error) {
    if (isFleetApiError(error) && error.answer?.status === 403)
      io.stderr.write(`fleetd gives no log of ${unit}: ${error.answer.message}\n`)
    if (isFleetApiError(error) && error.code !== 'fleet-api/aborted') return 'unsupported'
    throw error
  }
}
