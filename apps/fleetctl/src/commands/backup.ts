/** `fleetctl backup`: writes the store and the CA to one encrypted file, and prints its key. Not in the original. */

import { statSync } from 'node:fs'
import { booleanFlag, confirm, confirmationFlags, exitCodes } from '@cluster/cli'
import { writeFileAtomic } from '@cluster/fs'
import { isClusterError } from '@cluster/prelude'
import { defineFleetCommand } from '../fleet-command.ts'
import { printStderr, printUsage, refusal } from '../print/messages.ts'
import { keyRotationPreview } from '../shared/exposed-secrets.ts'

/** Words that a user takes for subcommands, and hardly means as the name of a file. */
const verbs = ['list', 'ls', 'show', 'status', 'verify']

export const command = defineFleetCommand({
  usage: '[FILE] | --nightly | key [--new]',
  description:
    'Without FILE, the backup goes to stdout. Each member also makes one every night, in /var/lib/fleet/backups, and keeps\n' +
    'the last five. "fleetctl cluster restore" needs one file and the key. Keep both outside the cluster.',
  examples: [
    { line: 'fleetctl backup key > backup.key', about: 'Save the key once; it decrypts every backup of this cluster' },
    { line: 'fleetctl backup cluster.backup', about: 'A backup now' },
  ],
  flags: {
    ...confirmationFlags,
    nightly: booleanFlag({ help: "Make the member's nightly backup now" }),
    new: booleanFlag({
      help: 'With "key": make a new key for secrets and later backups, and print it before the earlier keys',
    }),
  },
  completions: ['key'],
  argsMax: 1,
  errorPrefix: 'Error with "backup": ',
  refusalPrefix: 'Error with "backup": ',
  run: async (context, { args: [file], flags }) => {
    const { io, fleet, signal } = context
    if ((flags.new && file !== 'key') || (flags.nightly && file !== undefined))
      return printUsage(context, '--new needs "key", and --nightly takes no arguments', 'backup key --new')
    if (file !== undefined && verbs.includes(file))
      return printUsage(
        context,
        `"backup" has no subcommand "${file}". To write the cluster's backup to a file of that name, write ./${file}\n` +
          'See "fleetctl data list" for the backups of units.',
      )
    if (flags.dryRun && !flags.new) return printUsage(context, '--dry-run needs --new', 'backup key --new --dry-run')
    const ended = await confirm(context, flags, { ...keyRotationPreview, isHarmless: !flags.new })
    if (ended !== undefined) return ended
    if (file === 'key')
      io.stdout.write(`${await (flags.new ? fleet.replaceBackupKey(signal) : fleet.backupKey(signal))}\n`)
    else if (flags.nightly) io.stdout.write(`${await fleet.saveBackup(signal)}\n`)
    else if (file === undefined || file === '-') {
      if (io.stdout.isTerminal) return printUsage(context, 'Name a file', 'backup cluster.backup')
      for await (const chunk of fleet.backup(signal)) {
        io.stdout.write(Buffer.from(chunk).toString())
        await io.stdout.drained?.()
      }
    } else if (statSync(file, { throwIfNoEntry: false })?.isFile() === false) {
      return printUsage(context, `${file} is not a regular file`, 'backup cluster.backup')
    } else {
      await writeFileAtomic(file, fleet.backup(signal), { mode: 0o600, fsync: true }).catch((error) => {
        if (isClusterError(error)) throw error
        const remedy = 'name a file in a folder of yours, on a disk with room'
        throw refusal(`${file} cannot be written (${error.code ?? error.message}); ${remedy}`)
      })
      printStderr(context, `${file} is written. To restore it, you need what "fleetctl backup key" prints.`)
    }
    return exitCodes.done
  },
})
