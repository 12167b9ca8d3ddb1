/** Formats the reasons that agents report for failed or waiting units. */

import type { FleetUnitState, UnitFailureReason } from '@cluster/fleet-api'
import { formatFileLine, type UnitSource } from '../files/unit-source.ts'
import { pluralize } from '../text.ts'
import { deriveUnitFailureReason } from '../wait/unit-status.ts'
import { groupBy } from './machine-reasons.ts'

type ReasonStyle = {
  /** Returns the label of a machine. */
  readonly cell: (machineId: string) => string
  /** The unit file, so that the line that caused a failure can be cited by file name and number. */
  readonly source?: UnitSource | undefined
}

/**
 * Formats each distinct reason once, with its machines and its details.
 *
 * @param what the start of each heading: `web.service failed`
 */
export function renderFailureReasons(
  what: string,
  states: readonly FleetUnitState[],
  style: ReasonStyle,
): readonly string[] {
  const reported = states.map((state) => ({ machineId: state.machineId, reason: deriveUnitFailureReason(state) }))
  const groups = groupBy(reported, ({ reason }) => JSON.stringify([reason.text, reason.line, reason.hint]))
  return groups.flatMap(([{ machineId, reason }, ...others]) => {
    const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'more machine')}`
    const details = renderFailureDetails(reason, style.source).map((line) => `  ${line}`)
    return [`${what} on ${style.cell(machineId)}${more}: ${reason.text}`, ...details]
  })
}

/** Formats the details of a reason: the unit file's line, the remedy and the last log lines. */
export function renderFailureDetails(
  { line, hint, log = [] }: UnitFailureReason,
  source: UnitSource | undefined,
): readonly string[] {
  return [
    ...(line === undefined ? [] : [locateLine(line, source)]),
    ...(hint === undefined ? [] : [hint]),
    ...(log.length === 0 ? [] : ['last lines of its log:', ...log.map((words) => `  ${words}`)]),
  ]
}

/** Maps an agent's `line 4: ExecStart=…` to the local file. Agents number the stored text, which has no comments. */
export function locateLine(line: string, source: UnitSource | undefined): string {
  const [, number, text] = /^line (\d+): (.*)$/s.exec(line) ?? []
  if (source === undefined || number === undefined || text === undefined) return line
  if (source.locate !== undefined) return formatFileLine(source.locate(text))
  const here = source.text.split('\n').findIndex((each) => each.trim().replace(/\s*=\s*/, '=') === text)
  return formatFileLine({ file: source.file, line: here === -1 ? Number(number) : here + 1, text })
}
