/** `exec-watch`: spawns a program on each change of a key, without waiting for the previous one. */
import { type Invocation, untilReaderGone } from '@cluster/cli'
import type { V2Event } from '@cluster/kv-client'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { badArgument } from '../failure.ts'
import { afterIndexFlag, recursiveFlag } from '../flags.ts'
import { withApi } from '../open-api.ts'

const execWatchFlags = { afterIndex: afterIndexFlag, recursive: recursiveFlag }

/** Exits with 0 on an interrupt, which is the normal end, and with 1 if the program cannot be spawned. */
export const execWatch = command({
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
    untilReaderGone(context.io, context.signal, (signal) => follow({ ...context, signal }, invocation)),
})

async function follow(context: Context, { flags, args }: Invocation<typeof execWatchFlags>): Promise<number> {
  const { key, program } = splitKeyAndProgram(args)
  const afterIndex = flags.afterIndex
  return await withApi(context, async ({ keys }) => {
    try {
      const options = {
        isRecursive: flags.recursive,
        // etcdctl increments the index twice, so it skips one more change than `watch` does: docs/rules/etcd-v2.md
        // §7.4.
        afterIndex: afterIndex === 0n ? 0n : afterIndex + 1n,
        signal: context.signal,
      }
      for await (const event of keys.watch(key, options)) {
        if (event.node.isDirectory) {
          context.io.stderr.write(`Ignored dir ${event.node.key} change`)
          continue
        }
        const started = await context.start(program, environmentOf(event))
        if (started.kind === 'started') continue
        context.io.stderr.write(started.reason)
        return exitCode.badArgument
      }
    } catch (error) {
      if (!context.signal.aborted) throw error
    }
    return exitCode.done
  })
}

/** Splits the operands into key and program: `KEY -- PROGRAM...`, or `PROGRAM... KEY` without `--`. */
export function splitKeyAndProgram(args: readonly string[]): {
  readonly key: string
  readonly program: readonly string[]
} {
  const [first] = args
  const last = args.at(-1)
  if (first === undefined || last === undefined || args.length < 2) {
    throw badArgument('key and command to exec required')
  }
  const words =
    args.indexOf('--', 1) === -1 ? { key: last, program: args.slice(0, -1) } : { key: first, program: args.slice(2) }
  if (words.program.length === 0) throw badArgument('key and command to exec required')
  return words
}

const environmentOf = ({ action, node }: V2Event): Readonly<Record<string, string>> => ({
  ETCD_WATCH_ACTION: action,
  ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
  ETCD_WATCH_KEY: node.key,
  ETCD_WATCH_VALUE: node.value ?? '',
})
