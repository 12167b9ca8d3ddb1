/** `check`: reads a whole data directory and reports any damage. */

import { renderLines } from '@cluster/cli'
import { checkDataDirectory } from '@cluster/kv-server/internal'
import { exitCode } from '../command.ts'
import { inspectDataDirectory } from '../data-directory.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { kvctlError } from '../failure.ts'
import { reportFormatFlag } from '../flags.ts'

/** Exits with 1 if there is damage. A half-written last WAL record is only a warning: start-up repairs it. */
export const checkDataDirCommand = defineKvctlCommand({
  usage: 'DIR',
  description: 'Reads everything and changes nothing. Exits with 1 if there is damage.',
  examples: [{ line: 'kvctl check /backup/today', about: 'Is the backup complete?' }],
  flags: { output: reportFormatFlag },
  run: async (context, { flags, args }) => {
    const directory = requireDirectoryArgument(args)
    const inspection = inspectDataDirectory(directory)
    const { findings, store } = await checkDataDirectory(directory, inspection)
    const isDamaged = findings.some(({ severity }) => severity === 'error')
    const { firstIndex, lastIndex, snapshots } = inspection
    const snapshot = snapshots.find(({ isWhole }) => isWhole)?.index
    const answer = { directory, isDamaged, firstIndex, lastIndex, snapshot, store, findings }
    const lines = [
      `entries: ${firstIndex > lastIndex ? 'none' : `${firstIndex} to ${lastIndex}`}`,
      `snapshot: ${snapshot === undefined ? 'none' : `up to entry ${snapshot}`}`,
      ...(store === undefined ? [] : [`store: index ${store.index}, ${store.nodeCount} nodes`]),
      ...findings.map(({ severity, path, offset, what }) => `${severity}: ${path} at byte ${offset}: ${what}`),
      isDamaged ? 'damaged' : 'whole',
    ]
    context.io.stdout.write(renderLines(flags.output === 'json' ? [JSON.stringify(answer)] : lines))
    return isDamaged ? exitCode.badArgument : exitCode.done
  },
})

/** Returns the single operand, a directory. @throws KvctlError */
export function requireDirectoryArgument(args: readonly string[]): string {
  const [directory, ...others] = args
  if (directory === undefined || others.length > 0) throw kvctlError('Provide a single data directory')
  return directory
}
