/** Prints a command's result in the format that `--output` selects. JSON keys are stable, for use by scripts. */

import { choiceFlag } from './flag-types.ts'
import type { Flag } from './flags.ts'
import type { Io } from './io.ts'
import { escapeTableCell, renderTable } from './table.ts'

/** The values of `--output`. `plain` is the table without its heading, with one TAB between cells. */
const outputForms = ['table', 'plain', 'json'] as const

export type OutputFormat = (typeof outputForms)[number]

/** `--output`, for every command that prints data. */
export const outputFlag: Flag<OutputFormat> = choiceFlag({
  choices: outputForms,
  default: 'table',
  placeholder: 'FORM',
  help: 'Output format: table, plain or json',
})

export type Table = {
  readonly heading: readonly string[]
  readonly rows: readonly (readonly string[])[]
  /** Omit the heading in the `table` format too. */
  readonly withoutHeading?: boolean
  /** The value that the `json` format prints instead of heading and rows. */
  readonly json: unknown
}

/** Writes a table to stdout in the given format. */
export function printTable(io: Io, form: OutputFormat, { heading, rows, withoutHeading = false, json }: Table): void {
  if (form === 'json') printJson(io, json)
  else if (form === 'plain') io.stdout.write(renderLines(rows.map((row) => row.map(escapeTableCell).join('\t'))))
  else io.stdout.write(renderTable(withoutHeading ? rows : [heading, ...rows]))
}

/** Joins lines, each ended by a newline. An `undefined` line is left out. */
export const renderLines = (lines: readonly (string | undefined)[]): string =>
  lines.map((line) => (line === undefined ? '' : `${line}\n`)).join('')

/** Writes a value to stdout as JSON, indented, with a newline at its end. */
export const printJson = (io: Io, value: unknown): void => io.stdout.write(`${JSON.stringify(value, undefined, 2)}\n`)
