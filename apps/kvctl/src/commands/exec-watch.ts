/** `exec-watch`: spawns a program on each change of a key, without waiting for the previous one. */

import { type Invocation, runUntilStdoutCloses } from '@cluster/cli'
import type { V2Event } from '@cluster/kv-client/internal'
import { exitCode, type KvctlContext } from '../command.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { badArgumentError } from '../failure.ts'
import { afterIndexFlag, recursiveFlag } from '../flags.ts'
import { withEtcdV2Client } from '../open-api.ts'

const execWatchFlags = { afterIndex: afterIndexFlag, recursive: recursiveFlag }

/** Exits with 0 on an interrupt, which is the normal end, and with 1 if the program cannot be spawned. */
export const execWatch = defineKvctlCommand({
  usage: 'KEY -- PROGRAM [ARGUMENTS]',
  description:
    'The program gets the change in the variables ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and\n' +
    'ETCD_WATCH_MODIFIED_INDEX.',
  examples: [
    {
      line: 'kvctl exec-watch /config -- systemctl reload web',
      about: 'Reload a service when its configuration changes',
    },
  ],
  flags: execWatchFlags,
  keepsTerminator: true,
  run: (context, invocation) =>
    runUntilStdoutCloses(context.io, context.signal, (signal) => follow({ ...context, signal }, invocation)),
})

async function follow(context: KvctlContext, { flags, args }: Invocation<typeof execWatchFlags>): Promise<number> {
  const { key, program } = splitKeyAndProgram(args)
  // etcdctl increments the index twice, so it skips one more change than `watch` does: docs/rules/etcd-v2.md §7.4.
  const afterIndex = flags.afterIndex === 0n ? 0n : flags.afterIndex + 1n
  const { io, signal } = context
  let failure: number | undefined
  const exit = await withEtcdV2Client(context, async ({ keys }) => {
    try {
      for await (const event of keys.watch(key, { isRecursive: flags.recursive, afterIndex, signal })) {
        if (event.node.isDirectory) {
          io.stderr.write(`Ignored dir ${event.node.key} change`)
          continue
        }
        const started = await context.start(program, environmentOf(event))
        if (started.kind === 'started') continue
        io.stderr.write(started.reason)
        failure = exitCode.badArgument
        break
      }
    } catch (error) {
      if (!signal.aborted) throw error
    }
  })
  return failure ?? exit
}

/** Splits the operands into key and program: `KEY -- PROGRAM...`, or `PROGRAM... KEY` without `--`. */
function splitKeyAndProgram(args: readonly string[]): { key: string; program: readonly string[] } {
  const [key, program] = args.includes('--', 1) ? [args[0], args.slice(2)] : [args.at(-1), args.slice(0, -1)]
  if (key === undefined || program.length === 0) throw badArgumentError('key and command to exec required')
  return { key, program }
}

const environmentOf = ({ action, node }: V2Event): Readonly<Record<string, string>> => ({
  ETCD_WATCH_ACTION: action,
  ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
  ETCD_WATCH_KEY: node.key,
  ETCD_WATCH_VALUE: node.value ?? '',
})
