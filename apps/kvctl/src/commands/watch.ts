/** `watch`: prints the next change of a key, or with `--forever` all changes until an interrupt or a closed pipe. */

import { booleanFlag, runUntilStdoutCloses } from '@cluster/cli'
import type { V2Api } from '@cluster/kv-client/internal'
import { exitCode } from '../command.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { afterIndexFlag, recursiveFlag } from '../flags.ts'
import { requireKeyArgument } from '../key-command.ts'
import { withEtcdV2Client } from '../open-api.ts'
import { printEvent } from '../print-event.ts'

/** Exits with 0 on an interrupt, which is the normal end. Changes of directories are not printed. */
export const watch = defineKvctlCommand({
  usage: 'KEY',
  examples: [{ line: 'kvctl watch --forever --recursive /services', about: 'All changes below a key' }],
  flags: {
    forever: booleanFlag({ short: 'f', help: 'Continue with all further changes' }),
    afterIndex: afterIndexFlag,
    recursive: recursiveFlag,
  },
  argsMax: 1,
  run: async (context, { flags, args }) => {
    const key = requireKeyArgument(args)
    const isRecursive = flags.recursive
    const follow = async (signal: AbortSignal, { keys }: V2Api): Promise<number> => {
      try {
        const options = { isRecursive, afterIndex: flags.afterIndex, signal }
        for await (const event of keys.watch(key, options)) {
          if (event.node.isDirectory) continue
          if (isRecursive) context.io.stdout.write(`[${event.action}] ${event.node.key}\n`)
          printEvent(context, event)
          if (!flags.forever) break
        }
      } catch (error) {
        if (!signal.aborted) throw error
      }
      return exitCode.done
    }
    return await withEtcdV2Client(context, (api) =>
      runUntilStdoutCloses(context.io, context.signal, (signal) => follow(signal, api)),
    )
  },
})
