/** `--fields`: which columns a list prints. Source: docs/rules/fleet.md §10.3. */
import { exitCodes, type Io } from '@cluster/cli'
import { err, ok, type Result } from '@cluster/prelude'

export type Column<Row> = {
  readonly name: string
  readonly cell: (row: Row) => string
}

/** The columns that were asked for, in that order, repeats kept; or what to say instead. */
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

/** Gives the original's exit code; with `--watch`, which outlasts failures, that of wrong usage. */
export function refuseFields({ stderr }: Io, flags: { readonly watch: boolean }, why: string): number {
  stderr.write(`${why}\n`)
  return flags.watch ? exitCodes.usage : exitCodes.failed
}

/** Heading and cells of the rows. */
export const layOut = <Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
): { readonly heading: readonly string[]; readonly rows: readonly (readonly string[])[] } => ({
  heading: columns.map(({ name }) => name.toUpperCase()),
  rows: rows.map((row) => columns.map(({ cell }) => cell(row))),
})

/** `k=v,…` by key; `-` for none. */
export const metadataCell = (metadata: Readonly<Record<string, string>>): string =>
  Object.entries(metadata)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(',') || '-'
