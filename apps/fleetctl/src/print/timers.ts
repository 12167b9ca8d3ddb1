/** The cells that `list-timers` and `status` show for a timer. */
import type { FleetUnit } from '@cluster/fleet-api'
import { listTimers, type TimerStatus } from '@cluster/fleet-ops/internal'
import { triggeredUnitName } from '@cluster/unit-file/internal'
import type { FleetContext } from '../context.ts'
import { formatLocalTime } from './local-time.ts'

export const timerCells = {
  next: ({ nextMs }: TimerStatus): string => (nextMs === undefined ? '-' : formatLocalTime(nextMs)),
  last: ({ lastMs }: TimerStatus): string => (lastMs === undefined ? '-' : formatLocalTime(lastMs)),
  result: ({ result }: TimerStatus): string => result ?? '-',
}

/** The labels and values that `status` adds for a timer; none for another unit. */
export async function readTimerRows({ fleet, signal }: FleetContext, unit: FleetUnit, machineId: string) {
  if (!unit.name.endsWith('.timer')) return []
  const [states, job] = await Promise.all([
    fleet.listStates({ machineId }, signal),
    fleet.getUnit(triggeredUnitName(unit.name, unit.options) ?? unit.name, signal),
  ])
  const [timer] = listTimers([{ ...unit, machineId }, ...(job ? [job] : [])], states)
  if (timer === undefined) return []
  const result = `${timerCells.result(timer)} (${timer.activates})${timer.reason === undefined ? '' : `: ${timer.reason}`}`
  return Object.entries({ Next: timerCells.next(timer), Last: timerCells.last(timer), Result: result })
}
