/** `put`, `get`, `del` and `compaction`. */
import { buffer } from 'node:stream/consumers'
import { booleanFlag } from '@cluster/cli'
import { badArguments, defineV3Command, failure, operands, syntaxErrorOf } from './command.ts'
import { connect } from './connection.ts'
import {
  delFlags,
  delOutput,
  delRequest,
  getFlags,
  getOutput,
  getRequest,
  putFlags,
  putOutput,
  putRequest,
  toBytes,
} from './operations.ts'
import { checkFormat, print, printLines } from './output.ts'

export const put = defineV3Command({
  usage: 'KEY [VALUE]',
  description: 'Without VALUE, the value is read from stdin.',
  flags: putFlags,
  async run(context, { flags, args }) {
    checkFormat(context)
    const input = args.length === 1 && !flags.ignoreValue ? await buffer(context.io.stdin) : Buffer.of()
    const request = putRequest(flags, [...toBytes(args), ...(input.length > 0 ? [input] : [])])
    await using api = await connect(context)
    print(context, putOutput(context, await api.put(request)))
  },
})

export const get = defineV3Command({
  usage: 'KEY [END]',
  description: 'With END, selects the keys from KEY up to, but not including, END.',
  flags: getFlags,
  async run(context, { flags, args }) {
    const request = getRequest(flags, toBytes(args))
    if (flags.countOnly && flags.keysOnly)
      throw badArguments('`--keys-only` and `--count-only` cannot be set at the same time, choose one')
    if (flags.countOnly && context.globals.writeOut !== 'fields')
      throw badArguments('--count-only is only for `--write-out=fields`')
    await using api = await connect(context)
    print(context, getOutput(context, await api.range(request), flags.printValueOnly))
  },
})

export const del = defineV3Command({
  usage: 'KEY [END]',
  description: 'Prints the number of deleted keys.',
  flags: delFlags,
  async run(context, { flags, args }) {
    checkFormat(context)
    const request = delRequest(flags, toBytes(args))
    await using api = await connect(context)
    print(context, delOutput(context, await api.deleteRange(request)))
  },
})

export const compaction = defineV3Command({
  usage: 'REVISION',
  description: 'Reads and watches before REVISION fail afterwards.',
  flags: { physical: booleanFlag({ help: 'Wait until the old versions are removed' }) },
  async run(context, { flags, args }) {
    const [revision] = operands(args, 1, 'compaction command needs 1 argument')
    if (!/^-?\d{1,15}$/.test(revision)) throw failure(syntaxErrorOf(revision))
    await using api = await connect(context)
    await api.compact({ revision: Number(revision), physical: flags.physical })
    printLines(context, [`compacted revision ${Number(revision)}`])
  },
})
