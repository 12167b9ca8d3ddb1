/** The wrapper of the commands that send one request about one key, such as `get`, `set` and `rm`. */
import type { CommandDeclaration, Flags, FlagValues } from '@cluster/cli'
import type { V2Api, V2Event } from '@cluster/kv-client/internal'
import type { KvctlContext } from './command.ts'
import { defineKvctlCommand } from './define-command.ts'
import { badArgumentError } from './failure.ts'
import { totalTimeoutSignal, withEtcdV2Client } from './open-api.ts'
import { printEvent } from './print-event.ts'

type KeyRequest<F extends Flags> = {
  readonly key: string
  /** Empty if the command takes no value. */
  readonly value: string | Uint8Array
  readonly flags: FlagValues<F>
  readonly signal: AbortSignal
}

type KeyDeclaration<F extends Flags> = Omit<CommandDeclaration<KvctlContext, F>, 'run'> & {
  /** Returns the event to print, if any. */
  readonly send: (keys: V2Api['keys'], request: KeyRequest<F>) => Promise<V2Event | undefined>
}

/** Returns the first operand, a key. @throws KvctlError `kvctl/bad-argument` */
export function requireKeyArgument([key]: readonly string[]): string {
  if (key === undefined) throw badArgumentError('key required')
  return key
}

/** Declares a command that takes `KEY`. With `argsMax: 2`, it also takes a value: the second operand, or else stdin. */
export const defineKeyCommand = <F extends Flags = Record<never, never>>({
  send,
  argsMax = 1,
  ...declaration
}: KeyDeclaration<F>) =>
  defineKvctlCommand<F>({
    usage: 'KEY',
    argsMax,
    ...declaration,
    run: async (context, { flags, args }) => {
      const key = requireKeyArgument(args)
      const value = argsMax === 1 ? '' : (args[1] ?? (await readStdin(context)))
      return await withEtcdV2Client(context, async ({ keys }) => {
        const event = await send(keys, { key, value, flags, signal: totalTimeoutSignal(context) })
        if (event !== undefined) printEvent(context, event)
      })
    },
  })

async function readStdin({ io }: KvctlContext): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  for await (const part of io.stdin) parts.push(typeof part === 'string' ? Buffer.from(part) : part)
  const bytes = Buffer.concat(parts)
  if (bytes.length === 0) throw badArgumentError('value required')
  return bytes
}
