/** Reads the log of a remote unit through fleetd's API, which needs no SSH access. */
import { type FleetLogLine, type FleetLogQuery, isFleetApiError } from '@cluster/fleet-api'
import { journalFormats, type LogLocation, type LogRequest, logHostOf } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'

const linesMax = 1000
const lookAgainMs = 1000

/**
 * Prints the latest lines, and with `follow` polls for more. Returns `unsupported` if fleetd cannot supply the log in
 * this format.
 */
export async function printFleetLog(
  context: FleetContext,
  { unit, machineId }: LogLocation,
  { lines = linesMax, sinceMs, follow, form }: LogRequest,
): Promise<number | 'unsupported'> {
  const { io, fleet, clock, signal } = context
  const render = journalFormats.get(form)
  if (render === undefined) return 'unsupported'
  const first = await readFleetLog(context, unit, { lines, afterMs: sinceMs, machineId })
  if (first === 'unsupported') return first
  const machine = logHostOf(machineId, await fleet.listMachines(signal))
  const print = (found: readonly FleetLogLine[]): void => {
    for (const line of found) io.stdout.write(`${render({ ...line, unit }, machine)}\n`)
  }
  print(first)
  if (lines > linesMax && first.length === linesMax) {
    io.stderr.write(`fleetd gives the latest ${linesMax} lines; --sudo reads more, by SSH\n`)
  }
  // If the log is empty so far, set no lower bound from the local clock, which may be ahead of the machine's.
  let afterMs = first.at(-1)?.timeMs ?? (lines === 0 ? clock.nowMs() : sinceMs)
  while (follow) {
    await clock.sleep(lookAgainMs, signal)
    signal.throwIfAborted()
    // Keep following through a short outage of the machine or of fleetd.
    const next = await readFleetLog(context, unit, { lines: linesMax, afterMs, machineId })
    if (next === 'unsupported') continue
    print(next)
    afterMs = next.at(-1)?.timeMs ?? afterMs
  }
  return 0
}

/** Requests log lines. Any API error yields `unsupported`, so that the caller falls back to SSH. */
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
