/** Formats the reasons that agents report for failed or waiting units. */

import type { FleetUnitState, UnitReason } from '@cluster/fleet-api/browser'
import { fileLineText, type UnitSource } from '../files/unit-source.ts'
import { pluralize } from '../text.ts'
import { reasonOf } from '../wait/unit-status.ts'

export type ReasonStyle = {
  /** Returns the label of a machine. */
  readonly cell: (machineId: string) => string
  /** The unit's text, to cite the reason's line by file and number. */
  readonly source?: UnitSource | undefined
  readonly indent?: string
}

/**
 * Formats each distinct reason once, with its machines and its details.
 *
 * @param what the start of each heading: `web.service failed`
 */
export function reasonLines(
  what: string,
  states: readonly FleetUnitState[],
  { cell, source, indent = '  ' }: ReasonStyle,
): readonly string[] {
  const groups = new Map<string, { readonly reason: UnitReason; readonly machines: string[] }>()
  for (const state of states) {
    const reason = reasonOf(state)
    const key = JSON.stringify([reason.text, reason.line, reason.hint])
    const group = groups.get(key) ?? { reason, machines: [] }
    groups.set(key, { ...group, machines: [...group.machines, state.machineId] })
  }
  return [...groups.values()].flatMap(({ reason, machines }) => {
    const [first = '', ...others] = machines
    const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'more machine')}`
    return [
      `${what} on ${cell(first)}${more}: ${reason.text}`,
      ...reasonDetails(reason, source).map((line) => indent + line),
    ]
  })
}

/** Formats the details of a reason: the unit file's line, the remedy and the last log lines. */
export function reasonDetails(
  { text, line, hint, log = [] }: UnitReason,
  source: UnitSource | undefined,
): readonly string[] {
  return [
    ...(line === undefined ? [] : [locateLine(line, source)]),
    ...(hint === undefined || text.includes(hint) ? [] : [hint]),
    ...(log.length === 0 ? [] : ['last lines of its log:', ...log.map((words) => `  ${words}`)]),
  ]
}

/**
 * Translates `line 4: ExecStart=…` to the local file. Agents number the lines of the stored text, which has no
 * comments.
 */
function locateLine(line: string, source: UnitSource | undefined): string {
  const [, number, text] = /^line (\d+): (.*)$/s.exec(line) ?? []
  if (source === undefined || number === undefined || text === undefined) return line
  const here = source.text.split('\n').findIndex((each) => each.trim().replace(/\s*=\s*/, '=') === text)
  return fileLineText({ file: source.file, line: here === -1 ? Number(number) : here + 1, text })
}
