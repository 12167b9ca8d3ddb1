/** The commands `rm` and `rmdir`. As in etcdctl, they print nothing after removing a directory. */

import { booleanFlag, stringFlag } from '@cluster/cli'
import type { V2Event } from '@cluster/kv-client/internal'
import { goIntegerFlag } from '../flags.ts'
import { defineKeyCommand } from '../key-command.ts'

/** Removes a key or a directory. `--with-value` and `--with-index` make it a compare-and-delete. */
export const rm = defineKeyCommand({
  examples: [{ line: 'kvctl rm --recursive /app', about: 'A directory with everything in it' }],
  flags: {
    dir: booleanFlag({ help: 'Remove an empty directory' }),
    recursive: booleanFlag({ short: 'r', help: 'Remove a directory with everything in it' }),
    withValue: stringFlag({ placeholder: 'VALUE', help: 'Only if the key has this value' }),
    withIndex: goIntegerFlag({ help: 'Only if the key was last changed at this index' }),
  },
  send: (keys, { key, flags: { recursive, dir, withValue, withIndex }, signal }) =>
    keys
      .delete(key, { isRecursive: recursive, isDirectory: dir, prevValue: withValue, prevIndex: withIndex, signal })
      .then(unlessDirectory),
})

/** Removes an empty directory or, as in etcdctl, a plain key: tools/vectors/sets/etcdctl-v2/directories.json. */
export const rmdir = defineKeyCommand({
  send: (keys, { key, signal }) => keys.delete(key, { isDirectory: true, signal }).then(unlessDirectory),
})

const unlessDirectory = (event: V2Event): V2Event | undefined => (event.node.isDirectory ? undefined : event)
