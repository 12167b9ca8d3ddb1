/** Follows the log of a unit on one machine. Each value holds only the new lines; `appendToLog` collects them. */
import type { LogBatch, LogPosition } from '../log-buffer.ts'
import { describeReadError } from '../read-error.ts'
import type { View } from '../view.ts'

type LogQuery = {
  readonly name: string
  readonly machineId: string
  /** Where an earlier subscription has ended. If that was on another machine, the rest of its log comes first. */
  readonly after?: LogPosition | undefined
}

/** The limit of fleetd. */
const linesMax = 1000
const [pauseMs, retryMs] = [1000, 3000]
/** After a move, lines are read from this much earlier, because the clocks of machines differ. */
const clockSkewMs = 5000

export const unitLogView: View<LogQuery, LogBatch> = async function* (context, { name, machineId, after }) {
  const { fleet, clock, signal, clusters } = context
  const read = async (from: string, afterMs: number | undefined, follow: boolean) => {
    const { lines } = await fleet.readLog(name, { machineId: from, lines: linesMax, afterMs, follow }, signal)
    return { lines, hasGap: afterMs !== undefined && lines.length === linesMax }
  }
  const hasMoved = after !== undefined && after.machineId !== machineId
  let afterMs = after && after.timeMs - (hasMoved ? clockSkewMs : 0)
  let [isFirst, isCurrent] = [true, false]
  for await (const { label, upMachines, withLabels } of clusters()) {
    if (isFirst && hasMoved && upMachines().has(after.machineId)) {
      // The new machine's log matters more than an old machine that does not answer.
      const rest = await read(after.machineId, after.timeMs, false).catch(() => undefined)
      if (rest !== undefined) yield { machineId: after.machineId, label: label(after.machineId), ...rest }
    }
    isFirst = false
    const source = { machineId, label: label(machineId) }
    try {
      // A request that is not held comes first, so that the reader soon knows whether the log is empty or readable.
      const batch = await read(machineId, afterMs, isCurrent)
      afterMs = batch.lines.at(-1)?.timeMs ?? afterMs
      isCurrent = true
      yield { ...source, ...batch }
    } catch (error) {
      isCurrent = false
      yield { ...source, lines: [], hasGap: false, problem: describeReadError(error, { withLabels }) }
    }
    await clock.sleep(isCurrent ? pauseMs : retryMs, signal)
  }
}
