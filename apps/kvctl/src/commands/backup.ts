/** `backup`: copies a data directory, for starting a new cluster. Prints nothing on success. */

import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { flagName, stringFlag } from '@cluster/cli'
import { renderGoLogTime } from '@cluster/go-text'
import { exitCode, type KvctlContext } from '../command.ts'
import { copyDataDirectory } from '../copy-directory.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { kvctlError } from '../failure.ts'
import { describeFileError } from '../file-errors.ts'

const walDirFlag = stringFlag({
  placeholder: 'DIR',
  help: 'Refused: a store keeps its log in the data directory',
  hidden: true,
})

/**
 * Exits with 1 on any failure. A missing directory is reported as etcdctl logs it:
 * tools/vectors/sets/etcdctl-v2/backup.json.
 */
export const backup = defineKvctlCommand({
  usage: '--data-dir DIR --backup-dir DIR',
  description: 'The store may be running. Start the copy once with --force-new-cluster.',
  examples: [
    {
      line: 'kvctl backup --data-dir /var/lib/kvd/data --backup-dir /backup/today',
      about: 'A copy of a running store',
    },
  ],
  flags: {
    dataDir: stringFlag({ placeholder: 'DIR', help: 'Copy this data directory' }),
    walDir: walDirFlag,
    backupDir: stringFlag({ placeholder: 'DIR', help: 'Write the copy to this new directory' }),
    backupWalDir: walDirFlag,
  },
  argsMax: 0,
  run: async (context, { flags }) => {
    for (const key of ['walDir', 'backupWalDir'] as const) {
      if (flags[key] === '') continue
      const name = flagName(key)
      throw kvctlError(`--${name} cannot be used: a store keeps its log in the data directory`, `remove --${name}`)
    }
    const [from, to] = [flags.dataDir, flags.backupDir]
    const missing = await stat(from === '' ? '.' : from).then(
      () => undefined,
      (error: unknown) => describeFileError('open', join(from, 'member/snap'), error),
    )
    if (missing !== undefined) return logFatal(context, missing)
    if (from === '') throw kvctlError('no data directory given', 'add --data-dir DIR')
    if (to === '') throw kvctlError('no directory for the copy given', 'add --backup-dir DIR')
    await copyDataDirectory({ from, to })
    return exitCode.done
  },
})

function logFatal({ io, clock }: KvctlContext, message: string): number {
  const nowMs = clock.nowMs()
  io.stderr.write(`${renderGoLogTime(nowMs, -new Date(nowMs).getTimezoneOffset())} I | ${message}\n`)
  return exitCode.badArgument
}
