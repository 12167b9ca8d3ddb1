/** The lines of a log that a reader has received. They are kept by the subscriber, so that only new ones are sent to it. */
import type { FleetLogLine } from '@cluster/fleet-api/browser'

/** One value of the view `unitLog`. */
export type LogBatch = {
  readonly machineId: string
  readonly label: string
  readonly lines: readonly FleetLogLine[]
  /** The unit has written more lines than one reply holds. */
  readonly hasGap: boolean
  /** Why the log cannot be read now. */
  readonly problem?: readonly string[]
}

/** The last line that was received. */
export type LogPosition = { readonly machineId: string; readonly timeMs: number }

/** One line on the screen. A `marker` is not from the unit: it tells of a move or a gap. */
export type LogRow = {
  readonly kind: 'info' | 'warning' | 'error' | 'marker'
  readonly text: string
  /** Absent in a marker, and in the further lines of one message. */
  readonly timeMs?: number | undefined
  readonly program?: string | undefined
}

export type LogBuffer = {
  readonly rows: readonly LogRow[]
  /** How many rows were dropped from the front. A row keeps the number `dropped + index`. */
  readonly dropped: number
  readonly position: LogPosition | undefined
  readonly problem: readonly string[] | undefined
}

const rowsMax = 10_000

/** Adds a batch, and keeps the last 10,000 rows. */
export function appendToLog(log: LogBuffer | undefined, batch: LogBatch): LogBuffer {
  const { rows = [], dropped = 0, position } = log ?? {}
  const { machineId, label, lines, hasGap, problem } = batch
  const last = lines.at(-1)
  if (last === undefined) return { rows, dropped, position, problem }
  const markers = [
    position !== undefined && position.machineId !== machineId && `On ${label} from here on`,
    hasGap && 'Some lines may be missing here: the unit wrote more than fleetd passes on at once',
  ].flatMap((text): LogRow[] => (text === false ? [] : [{ kind: 'marker', text }]))
  const all = [...rows, ...markers, ...lines.flatMap(toRows)]
  const excess = Math.max(0, all.length - rowsMax)
  return { rows: all.slice(excess), dropped: dropped + excess, position: { machineId, timeMs: last.timeMs }, problem }
}

/** Rows have one height, so a message with line breaks takes several. */
function toRows({ message, priority = 6, timeMs, program }: FleetLogLine): readonly LogRow[] {
  const kind = priority <= 3 ? 'error' : priority === 4 ? 'warning' : 'info'
  return message.split('\n').map((text, at) => (at === 0 ? { kind, text, timeMs, program } : { kind, text }))
}
