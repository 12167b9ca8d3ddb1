/** A log as a file, in the format of `fleetctl logs`. Each value holds the next piece of its text. */

import { findLogHost, formatJournalShort } from '@cluster/fleet-ops/internal'
import { getOrCreate } from '@cluster/prelude'
import { type LogQuery, planLog } from '../log-query.ts'
import { formatCount } from '../text.ts'
import type { View } from '../view.ts'

/** A browser keeps the file in memory until it is complete. */
const fileLimits = { lines: 100_000, length: 50_000_000 } as const

type LogFilePiece =
  | { readonly kind: 'text'; readonly text: string /** Of all pieces so far. */; readonly lines: number }
  /** `warnings` say what the file lacks. */
  | { readonly kind: 'end'; readonly fileName: string; readonly warnings: readonly string[] }

export const logFileView: View<LogQuery, LogFilePiece> = async function* (context, query) {
  for await (const cluster of context.clusters()) {
    const { open, facts } = await planLog(context, cluster, query)
    const hosts = new Map<string, ReturnType<typeof findLogHost>>()
    const hostOf = (id: string) => getOrCreate(hosts, id, () => findLogHost(id, [...cluster.machines.values()]))
    const warnings: string[] = []
    let [lines, length] = [0, 0]
    for await (const event of open({ lines: fileLimits.lines, follow: false }, context.signal)) {
      if (event.kind === 'gap')
        warnings.push(
          `The file lacks lines of ${cluster.label(event.machineId)}: ${cluster.withLabels(event.message)}.`,
        )
      if (event.kind === 'missing') warnings.push(`The file lacks output: ${cluster.withLabels(event.message)}.`)
      if (event.kind !== 'lines') continue
      const text = event.lines
        .map(
          (line) =>
            `${facts.hasSeveralUnits ? `${line.unit} | ` : ''}${formatJournalShort(line, hostOf(line.machineId))}\n`,
        )
        .join('')
      lines += event.lines.length
      length += text.length
      yield { kind: 'text', text, lines }
      if (length > fileLimits.length) break
    }
    const remedy = 'Choose a shorter time range, or use "fleetctl logs -n all".'
    if (length > fileLimits.length) warnings.push(`The file ends after 50 MB, before the newest lines. ${remedy}`)
    else if (lines >= fileLimits.lines)
      warnings.push(`The file has only the last ${formatCount(lines)} lines. ${remedy}`)
    yield {
      kind: 'end',
      fileName: `${query.name.replace(/\.service$|\/$/, '').replace(/[^\w@.-]/g, '_')}.log`,
      warnings,
    }
    return
  }
}
