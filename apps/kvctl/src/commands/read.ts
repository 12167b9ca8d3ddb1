/** The commands `get` and `ls`, which read keys and directories. */

import { booleanFlag } from '@cluster/cli'
import type { V2Node } from '@cluster/kv-client/internal'
import { defineKvctlCommand } from '../define-command.ts'
import { kvctlError } from '../failure.ts'
import { defineKeyCommand } from '../key-command.ts'
import { totalTimeoutSignal, withEtcdV2Client } from '../open-api.ts'

const sortFlag = booleanFlag({ help: 'Sort by name' })
const quorumFlag = booleanFlag({ short: 'q', help: 'Read with a quorum (linearizable)' })

/** Prints a key's value. Fails for a directory. */
export const get = defineKeyCommand({
  examples: [{ line: 'kvctl get /greeting', about: 'One value' }],
  flags: { sort: sortFlag, quorum: quorumFlag },
  send: async (keys, { key, flags, signal }) => {
    const event = await keys.get(key, { isSorted: flags.sort, isQuorum: flags.quorum, signal })
    if (event.node.isDirectory) throw kvctlError(`${event.node.key}: is a directory`)
    return event
  },
})

/** Prints a directory's keys depth first, or the name of a single key. Ignores `--output`. */
export const ls = defineKvctlCommand({
  usage: '[KEY]',
  examples: [{ line: 'kvctl ls --recursive /', about: 'All keys' }],
  flags: {
    sort: sortFlag,
    recursive: booleanFlag({ short: 'r', help: 'Also list everything below it' }),
    p: booleanFlag({ help: 'Add a slash to the names of directories' }),
    quorum: quorumFlag,
  },
  argsMax: 1,
  run: async (context, { flags, args }) =>
    await withEtcdV2Client(context, async ({ keys }) => {
      const options = { isSorted: flags.sort, isRecursive: flags.recursive, isQuorum: flags.quorum }
      const { node } = await keys.get(args[0] ?? '/', { ...options, signal: totalTimeoutSignal(context) })
      const mark = flags.p ? '/' : ''
      const listed = node.isDirectory ? depthFirst(node.nodes) : [node]
      context.io.stdout.write(listed.map(({ key, isDirectory }) => `${key}${isDirectory ? mark : ''}\n`).join(''))
    }),
})

/** Iterative, because clients control the depth of the tree and could overflow the stack. */
function depthFirst(nodes: readonly V2Node[]): readonly V2Node[] {
  const listed: V2Node[] = []
  const open = [...nodes].reverse()
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    listed.push(node)
    for (const child of [...node.nodes].reverse()) open.push(child)
  }
  return listed
}
