/** `--fields`: which columns a list prints. Source: docs/rules/fleet.md §10.3. */
import { exitCodes, type Io } from '@cluster/cli'
import { err, ok, type Result } from '@cluster/prelude'

export type Column<Row> = {
  readonly name: string
  readonly cell: (row: Row) => string
}

/** Selects the columns in the requested order, keeping duplicates. The error is the message for an invalid field. */
export function chooseColumns<Row>(
  fields: string,
  columns: readonly Column<Row>[],
): Result<readonly Column<Row>[], string> {
  if (fields === '') return err('Must define output format')
  const chosen: Column<Row>[] = []
  for (const field of fields.split(',')) {
    const column = columns.find(({ name }) => name === field)
    if (column === undefined) return err(`Invalid key in output format: "${field}"`)
    chosen.push(column)
  }
  return ok(chosen)
}

/**
 * Prints the error and returns the original's exit code. With `--watch`, returns the usage code, the only one that ends
 * the watch.
 */
export function printFieldsError({ stderr }: Io, flags: { readonly watch: boolean }, why: string): number {
  stderr.write(`${why}\n`)
  return flags.watch ? exitCodes.usage : exitCodes.failed
}

/** Builds the heading and the cells of a table. */
export const tableOf = <Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
): { readonly heading: readonly string[]; readonly rows: readonly (readonly string[])[] } => ({
  heading: columns.map(({ name }) => name.toUpperCase()),
  rows: rows.map((row) => columns.map(({ cell }) => cell(row))),
})

/** Formats metadata as `k=v,…`, sorted by key; `-` if empty. */
export const metadataCell = (metadata: Readonly<Record<string, string>>): string =>
  Object.entries(metadata)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(',') || '-'
