/** rm and rmdir. A removed directory is not printed. */

import { booleanFlag, stringFlag } from '@cluster/cli'
import type { V2DeleteOptions } from '@cluster/kv-client'
import { keyOf } from '../arguments.ts'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { goIntegerFlag } from '../flags.ts'
import { totalDeadline, withApi } from '../open-api.ts'
import { printEvent } from '../print-event.ts'

/** Removes a key or a directory. `--with-value` and `--with-index` make it a compare-and-delete. */
export const rm = command({
  usage: 'KEY',
  examples: [{ line: 'kvctl rm --recursive /app', about: 'A directory with everything in it' }],
  flags: {
    dir: booleanFlag({ help: 'Remove an empty directory' }),
    recursive: booleanFlag({ short: 'r', help: 'Remove a directory with everything in it' }),
    withValue: stringFlag({ placeholder: 'VALUE', help: 'Only if the key has this value' }),
    withIndex: goIntegerFlag({ help: 'Only if the key was last changed at this index' }),
  },
  argsMax: 1,
  run: (context, { flags, args }) =>
    remove(context, keyOf(args), {
      isRecursive: flags.recursive,
      isDirectory: flags.dir,
      prevValue: flags.withValue,
      prevIndex: flags.withIndex,
    }),
})

/**
 * Removes an empty directory. As in etcdctl, it also removes a plain key:
 * tools/vectors/sets/etcdctl-v2/directories.json.
 */
export const rmdir = command({
  usage: 'KEY',
  argsMax: 1,
  run: (context, { args }) => remove(context, keyOf(args), { isDirectory: true }),
})

async function remove(context: Context, key: string, options: V2DeleteOptions): Promise<number> {
  return await withApi(context, async ({ keys }) => {
    const event = await keys.delete(key, { ...options, signal: totalDeadline(context) })
    if (!event.node.isDirectory) printEvent(context, event)
    return exitCode.done
  })
}
