/** Moves the state of a cluster to another store, whatever API the two speak. */
import {
  type CopyResult,
  copyState,
  createKeyspace,
  finishMigration,
  type Migration,
  switchStore,
} from '@cluster/fleet'
import type { ClientTls } from '@cluster/http'
import { connectEtcd, connectEtcd2, type EtcdStore } from '@cluster/kv-client'
import { connectEtcd3 } from '@cluster/kv-client/v3'
import { type Context, exitCode, type Run } from '../command.ts'
import { parseLenientEndpoint, settingOf } from '../endpoints.ts'
import { badArgument, failed } from '../failure.ts'
import type { FlagValues } from '../go-flags.ts'
import { type Credentials, credentialsOf, tlsOf } from '../open-api.ts'

/** One run is one step; what to do next is its last line. */
export const migrate: Run = async (context, { flags, args }) => {
  const { io, clock, signal } = context
  const [from, to] = args
  if (from === undefined || to === undefined) throw badArgument('two stores required: kvctl migrate FROM TO')
  if (from === to) throw badArgument('FROM and TO are the same store')
  if (flags.isOn('switch') && flags.isOn('finish')) throw badArgument('--switch and --finish are two steps: use one')
  const credentials = await credentialsOf(context)
  const other = contextOfTarget(context, flags)
  const hasOtherUser = other.globals.text('username') !== context.globals.text('username')
  const otherCredentials = hasOtherUser ? await credentialsOf(other) : credentials
  await using source = connect(context, from, { tls: await tlsOf(context), ...credentials })
  await using target = connect(context, to, { tls: await tlsOf(other), ...otherCredentials })
  const migration: Migration = {
    from: source,
    to: target,
    keyspace: createKeyspace(flags.text('fleet-prefix')),
    prefixes: [createKeyspace(flags.text('flannel-prefix')).prefix, ...flags.list('prefix')],
    clock,
  }
  // A line that is printed can be typed as it stands; users and files of theirs stay out of it.
  const same = ['fleet-prefix', 'flannel-prefix', 'prefix']
    .flatMap((name) => flags.list(name).map((key) => `--${name} ${key} `))
    .join('')
  const stores = `${same}${from} ${to}`
  if (flags.isOn('finish')) return await finish(context, migration, flags.isOn('without-missing'), stores)
  const isLast = flags.isOn('switch')
  const copied = await (isLast ? switchStore : copyState)(migration, signal)
  io.stdout.write(
    `${sayCopied(copied)}\n${isLast ? saySwitch(from, to, same) : `next: kvctl migrate --switch ${stores}`}\n`,
  )
  return exitCode.done
}

const sayCopied = ({ entries, written, removed }: CopyResult): string =>
  `the same in both stores: ${entries} keys (${written} written now, ${removed} removed)`

const saySwitch = (from: string, to: string, same: string): string =>
  [
    `daemons may be switched now, in any order: point fleetd and flanneld to ${to} and restart them`,
    'until all are switched units keep running where they are, and none is placed or moved',
    `next: kvctl migrate --finish ${same}${from} ${to}`,
    `to go back instead: point them to ${from} again, then kvctl migrate --finish ${same}${to} ${from}`,
  ].join('\n')

async function finish(
  { io, signal }: Context,
  migration: Migration,
  isComplete: boolean,
  stores: string,
): Promise<number> {
  const finished = await finishMigration(migration, isComplete, signal)
  if (finished.kind === 'waits') {
    throw failed(
      `not in the new store yet: ${finished.missing.join(', ')}`,
      `switch fleetd there; if these machines are lost: kvctl migrate --finish --without-missing ${stores}`,
    )
  }
  io.stdout.write('finished: units are placed again, in the new store\n')
  if (finished.leftBehind.length > 0) {
    io.stdout.write(`only in the old store: ${finished.leftBehind.join(', ')}; submit again what you still want\n`)
  }
  return exitCode.done
}

/** For the other store: what is given for it, and else what is given for the first. */
function contextOfTarget(context: Context, flags: FlagValues): Context {
  const { globals, io, readPassword } = context
  const text = (name: string): string => {
    const variable = `ETCDCTL_TO_${name.toUpperCase().replace('-', '_')}`
    return settingOf(flags, io.env, `to-${name}`, variable) || globals.text(name)
  }
  return {
    ...context,
    globals: { ...globals, text },
    readPassword: () => readPassword('Password for the new store: '),
  }
}

type Access = Credentials & { readonly tls: ClientTls }

function connect({ globals, random, clock }: Context, words: string, access: Access): EtcdStore {
  const [, api, list = ''] = /^(?:(v[23])\+)?(.*)$/s.exec(words) ?? []
  const endpoints = list.split(',').map((word) => {
    // The next command is printed with the same stores.
    if (/^[^/]*\/\/[^/]*@/.test(word)) throw badArgument('no user in the address of a store: set ETCDCTL_USERNAME')
    const endpoint = parseLenientEndpoint(word)
    if (!endpoint.ok) throw badArgument(endpoint.error.message)
    return endpoint.value
  })
  const open = api === 'v3' ? connectEtcd3 : api === 'v2' ? connectEtcd2 : connectEtcd
  const requestTimeoutMs = Math.max(1, Math.ceil(globals.durationMs('timeout')))
  return open({ endpoints, ...access, requestTimeoutMs, random, clock })
}
