/** Prints texts that come from the cluster. */

import { type MachinesById, withMachineLabels } from '@cluster/fleet-ops/internal'
import { escapeControlCharacters } from '@cluster/prelude'

/** Lines from the cluster, made fit for a terminal: machines by name, and no control characters. */
export const forTerminal = (lines: readonly string[], machines: MachinesById): readonly string[] =>
  lines.map((line) => escapeControlCharacters(withMachineLabels(line, machines)))

/** Like `forTerminal`, with all lines but the first indented. */
export const renderOutline = ([heading = '', ...details]: readonly string[], machines: MachinesById) =>
  forTerminal([heading, ...details.map((line) => `  ${line}`)], machines)
