/** What machines say to a unit, for a terminal. */
import { fileLineText, type MachineReason, pluralize, type ReasonGroup } from '@cluster/fleet-ops'
import { wrapped } from './wrap.ts'

export type ReasonStyle = {
  /** How a machine is shown. */
  readonly cell: (machineId: string) => string
  /** Whether every machine is named, not only the first few of a group. */
  readonly all: boolean
  /** Of the terminal; absent: lines are not broken. */
  readonly width?: number | undefined
  readonly indent?: string
}

/** At most this many machines of a group are named. */
const namedMax = 3

/** The groups as text, one after the other. */
export const renderReasons = (groups: readonly ReasonGroup[], style: ReasonStyle): string =>
  groups.map((group) => renderGroup(group, style)).join('')

function renderGroup({ fits, rule, reasons }: ReasonGroup, { cell, all, width, indent = '' }: ReasonStyle): string {
  const inner = `${indent}  `
  const shown = all ? reasons : reasons.slice(0, namedMax)
  const left = reasons.length - shown.length
  const more = left === 0 ? [] : [`and ${left} more (--all names them)`]
  const texts = new Set(reasons.map(({ text }) => text))
  const [text = rule] = texts
  const says = texts.size > 1 ? rule : text
  const head = fits
    ? `${pluralize(reasons.length, 'machine')} can run it`
    : `${pluralize(reasons.length, 'machine')}: ${says}`
  const words =
    texts.size > 1
      ? [...shown.map((reason) => `${cell(reason.machineId)}: ${reason.text}`), ...more]
      : [[shown.map(({ machineId }) => cell(machineId)).join(', '), ...more].join(' ')]
  return (
    wrapped(head, { width, indent, hanging: inner }) +
    linesOf(reasons)
      .map((line) => wrapped(line, { width, indent: inner, hanging: `${inner}  ` }))
      .join('') +
    words.map((line) => wrapped(line, { width, indent: inner, hanging: `${inner}  ` })).join('')
  )
}

/** The line of the file; of many that read the same the first. */
function linesOf(reasons: readonly MachineReason[]): readonly string[] {
  const lines = new Set(reasons.flatMap(({ line }) => (line === undefined ? [] : [fileLineText(line)])))
  const [first] = lines
  if (first === undefined) return []
  return [lines.size === 1 ? first : `${first} (and ${lines.size - 1} more files say the same)`]
}
