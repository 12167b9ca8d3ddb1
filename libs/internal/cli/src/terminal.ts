/** Coloured output, on terminals only. */
import picocolors from 'picocolors'
import type { OutputSink } from './io.ts'

export type TerminalColors = {
  readonly good: (text: string) => string
  readonly bad: (text: string) => string
  readonly dim: (text: string) => string
  readonly bold: (text: string) => string
}

/**
 * Returns the colour functions for a sink. They add no colour unless it is a terminal, nor with a non-empty `NO_COLOR`,
 * `noColor` or `TERM=dumb`.
 */
export function createTerminalColors(
  sink: OutputSink,
  env: Readonly<Record<string, string | undefined>>,
  { noColor = false }: { readonly noColor?: boolean } = {},
): TerminalColors {
  const refused = noColor || (env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb'
  const { green, red, dim, bold } = picocolors.createColors(sink.isTerminal && !refused)
  return { good: green, bad: red, dim, bold }
}
