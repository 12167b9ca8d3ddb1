/** `make-mirror`: copies keys to another store, and then follows their changes. Leases are not copied. */
import { booleanFlag, stringFlag } from '@cluster/cli'
import type { RequestOpInit } from '@cluster/etcd-api'
import { badArguments, defineV3Command, operands } from './command.ts'
import { connect } from './connection.ts'
import { v3Flags } from './flags.ts'
import { follow } from './follow.ts'
import { selectRange } from './operations.ts'

const pageKeys = 1000
/** etcd's default for `--max-txn-ops`. */
const operationsMax = 128

export const makeMirror = defineV3Command({
  usage: 'DESTINATION',
  description: 'Runs until it is interrupted. Either store may be an etcd. Leases are not copied.',
  flags: {
    prefix: stringFlag({ placeholder: 'KEY', help: 'Copy only the keys with this prefix' }),
    destPrefix: stringFlag({ placeholder: 'KEY', help: 'Replace --prefix by this' }),
    noDestPrefix: booleanFlag({ help: 'Remove --prefix from the keys' }),
    destCacert: v3Flags.cacert,
    destCert: v3Flags.cert,
    destKey: v3Flags.key,
    destInsecureTransport: v3Flags.insecureTransport,
    destUser: v3Flags.user,
    destPassword: stringFlag({ placeholder: 'TEXT', help: 'The password of --dest-user' }),
  },
  async run(context, { flags, args }) {
    const [address] = operands(args, 1, 'make-mirror takes one destination argument')
    if (flags.noDestPrefix && flags.destPrefix !== '')
      throw badArguments('`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one')
    const [from, to] = [
      Buffer.from(flags.prefix),
      Buffer.from(flags.noDestPrefix ? '' : flags.destPrefix || flags.prefix),
    ]
    const renamed = (key: Uint8Array): Buffer => Buffer.concat([to, key.subarray(from.length)])
    const { destCacert: cacert, destCert: cert, destKey: key, destUser: user, destPassword: password } = flags
    const security = { insecureTransport: flags.destInsecureTransport, insecureSkipTlsVerify: false }
    const globals = { ...context.globals, ...security, endpoints: [address], cacert, cert, key, user, password }
    await using source = await connect(context)
    await using destination = await connect({ ...context, globals })

    const range = selectRange({ prefix: true }, [from])
    let [revision, count] = [0, 0]
    for (let next: Buffer | undefined = range.key; next !== undefined; ) {
      const page = await source.range({ ...range, key: next, limit: pageKeys, revision })
      revision ||= page.header?.revision ?? 0
      for (const { key, value } of page.kvs) await destination.put({ key: renamed(key), value })
      count += page.kvs.length
      const last = page.more ? page.kvs.at(-1)?.key : undefined
      next = last && Buffer.concat([last, Buffer.of(0)])
    }
    context.io.stderr.write(`Copied ${count} keys at revision ${revision}; following changes\n`)

    // The changes of one revision stay atomic, as far as a transaction allows.
    for await (const { events } of follow(context, source, { ...range, startRevision: revision + 1 })) {
      let success: RequestOpInit[] = []
      for (const [index, { type, kv }] of events.entries()) {
        if (kv === undefined) continue
        const key = renamed(kv.key)
        success.push(type === 'DELETE' ? { requestDeleteRange: { key } } : { requestPut: { key, value: kv.value } })
        if (success.length < operationsMax && events[index + 1]?.kv?.modRevision === kv.modRevision) continue
        await destination.txn({ success })
        success = []
      }
    }
  },
})
