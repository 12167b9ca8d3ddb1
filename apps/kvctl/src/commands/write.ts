/** set, mk, update and their directory forms. */

import { booleanFlag, type Invocation, stringFlag } from '@cluster/cli'
import { keyOf, valueFrom } from '../arguments.ts'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { goIntegerFlag } from '../flags.ts'
import { totalDeadline, withApi } from '../open-api.ts'
import { printEvent } from '../print-event.ts'

const ttlFlag = goIntegerFlag({ placeholder: 'SECONDS', help: 'Remove the key after this time (0 = never)' })

/** Sets a value. `--swap-with-value` and `--swap-with-index` make it a compare-and-swap. */
export const set = command({
  usage: 'KEY [VALUE]',
  description:
    'Without VALUE, reads it from stdin.\n' + 'Put -- before a value that looks like a flag: set -- KEY --VALUE',
  examples: [
    { line: 'kvctl set /greeting hello', about: 'One value' },
    { line: 'kvctl set --ttl 60 /lock me', about: 'For one minute' },
    { line: 'kvctl set /config < config.json', about: 'A whole file' },
  ],
  flags: {
    ttl: ttlFlag,
    swapWithValue: stringFlag({ placeholder: 'VALUE', help: 'Only if the key has this value now' }),
    swapWithIndex: goIntegerFlag({ help: 'Only if the key was last changed at this index' }),
  },
  argsMax: 2,
  run: async (context, { flags, args }) => {
    const key = keyOf(args)
    const value = await valueFrom(context, args)
    return await withApi(context, async ({ keys }) => {
      const event = await keys.set(key, value, {
        ttlSeconds: flags.ttl,
        prevValue: flags.swapWithValue,
        prevIndex: flags.swapWithIndex,
        signal: totalDeadline(context),
      })
      printEvent(context, event)
      return exitCode.done
    })
  },
})

/** Creates a key that must not exist yet, or with `--in-order` the next key of a queue. */
export const mk = command({
  usage: 'KEY [VALUE]',
  description:
    'Without VALUE, reads it from stdin.\n' + 'Put -- before a value that looks like a flag: mk -- KEY --VALUE',
  examples: [{ line: 'kvctl mk --ttl 60 /lock me', about: 'Take a lock that only one can have' }],
  flags: { inOrder: booleanFlag({ help: 'Create a key with an ascending name in the directory KEY' }), ttl: ttlFlag },
  argsMax: 2,
  run: async (context, { flags, args }) => {
    const key = keyOf(args)
    const value = await valueFrom(context, args)
    return await withApi(context, async ({ keys }) => {
      const options = { ttlSeconds: flags.ttl, signal: totalDeadline(context) }
      const event = flags.inOrder
        ? await keys.createInOrder(key, value, options)
        : await keys.set(key, value, { ...options, prevExist: false })
      printEvent(context, event)
      return exitCode.done
    })
  },
})

/** Sets a key that must already exist. */
export const update = command({
  usage: 'KEY [VALUE]',
  description:
    'Without VALUE, reads it from stdin.\n' + 'Put -- before a value that looks like a flag: update -- KEY --VALUE',
  flags: { ttl: ttlFlag },
  argsMax: 2,
  run: async (context, { flags, args }) => {
    const key = keyOf(args)
    const value = await valueFrom(context, args)
    return await withApi(context, async ({ keys }) => {
      const options = { ttlSeconds: flags.ttl, signal: totalDeadline(context) }
      printEvent(context, await keys.set(key, value, { ...options, prevExist: true }))
      return exitCode.done
    })
  },
})

/** Creates a directory that must not exist yet. */
export const mkdir = command({
  usage: 'KEY',
  flags: { ttl: ttlFlag },
  argsMax: 1,
  run: (context, invocation) => writeDirectory(context, invocation, { prevExist: false }),
})

/** Creates a directory, or changes its TTL. */
export const setdir = command({
  usage: 'KEY',
  flags: { ttl: ttlFlag },
  argsMax: 1,
  run: (context, invocation) => writeDirectory(context, invocation, {}),
})

/** Changes the TTL of an existing directory. */
export const updatedir = command({
  usage: 'KEY',
  flags: { ttl: ttlFlag },
  argsMax: 1,
  run: (context, invocation) => writeDirectory(context, invocation, { prevExist: true }),
})

async function writeDirectory(
  context: Context,
  { flags, args }: Invocation<{ ttl: typeof ttlFlag }>,
  existence: { readonly prevExist?: boolean },
): Promise<number> {
  const key = keyOf(args)
  return await withApi(context, async ({ keys }) => {
    const options = { ...existence, ttlSeconds: flags.ttl, signal: totalDeadline(context) }
    await keys.set(key, '', { ...options, isDirectory: true })
    return exitCode.done
  })
}
