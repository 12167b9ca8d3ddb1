/** `migrate`: moves a cluster's state to another store, over the v2 or v3 API on either side. */

import {
  booleanFlag,
  confirm,
  confirmationFlags,
  type FlagValues,
  flagEnvVariableName,
  renderLines,
  repeatedFlag,
  stringFlag,
} from '@cluster/cli'
import {
  copyStoreKeys,
  createKeyspace,
  defaultPrefix,
  finishMigration,
  type StoreMigrationOptions,
  switchStore,
} from '@cluster/fleet'
import type { ClientTls } from '@cluster/http'
import { connectEtcd, type EtcdStore } from '@cluster/kv-client'
import { defaultNetworkPrefix } from '@cluster/subnet/internal'
import { exitCode, type KvctlContext } from '../command.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { parseLenientEndpoint } from '../endpoints.ts'
import { badArgumentError, kvctlError } from '../failure.ts'
import { type Credentials, readClientTls, readCredentials, requestTimeoutMsFromFlags } from '../open-api.ts'

const migrateFlags = {
  ...confirmationFlags,
  switch: booleanFlag({ help: 'Copy for the last time, and hold all units where they are' }),
  finish: booleanFlag({ help: 'Place units again, in the new store' }),
  withoutMissing: booleanFlag({ help: 'With --finish: machines that are missing are lost, and their units move' }),
  toUsername: stringFlag({ placeholder: 'NAME[:PASSWORD]', help: 'User of the new store, if it is another one' }),
  toCaFile: stringFlag({ placeholder: 'FILE', help: 'Trust the new store if this authority certified it' }),
  toCrlFile: stringFlag({ placeholder: 'FILE', help: 'Revocation list of that authority' }),
  toCertFile: stringFlag({ placeholder: 'FILE', help: 'Client certificate for the new store' }),
  toKeyFile: stringFlag({ placeholder: 'FILE', help: 'Private key for --to-cert-file' }),
  fleetPrefix: stringFlag({ placeholder: 'KEY', default: defaultPrefix, help: 'Where fleet keeps its keys' }),
  flannelPrefix: stringFlag({
    placeholder: 'KEY',
    default: defaultNetworkPrefix,
    help: 'Where flannel keeps its keys',
  }),
  prefix: repeatedFlag({ placeholder: 'KEY', help: 'Also copy everything below this key (repeatable)' }),
}

/** Each run performs one step of the migration. The last line of its output says what to do next. */
export const migrate = defineKvctlCommand({
  usage: '[--switch | --finish] FROM TO',
  description:
    'Copies the state of fleet and flannel and compares it; may be repeated. With --switch it copies for the last\n' +
    'time and says when daemons may use the new store; until --finish no unit is placed or moved.\n' +
    'FROM and TO are URLs, several of one store with commas between them. Write v3+http://... for the v3 API of an\n' +
    'etcd that also has the v2 API.\n' +
    'Both stores get the same user and files, unless you name others for TO. Variables keep passwords out of command\n' +
    'lines: ETCDCTL_USERNAME and ETCDCTL_TO_USERNAME.',
  examples: [
    { line: 'kvctl migrate http://10.0.0.1:2379 http://10.0.0.7:2379', about: 'Copy, and change nothing else' },
    { line: 'kvctl migrate --switch http://10.0.0.1:2379 http://10.0.0.7:2379', about: 'Before daemons are switched' },
    { line: 'kvctl migrate --finish http://10.0.0.1:2379 http://10.0.0.7:2379', about: 'When all are switched' },
  ],
  flags: migrateFlags,
  argsMax: 2,
  run: async (context, { flags, given, args }) => {
    const { io, clock, signal } = context
    const [from, to] = args.map(normalizeStore)
    if (from === undefined || to === undefined) throw badArgumentError('two stores required: kvctl migrate FROM TO')
    if (from === to) throw badArgumentError('FROM and TO are the same store')
    if (flags.switch && flags.finish) throw badArgumentError('--switch and --finish are two steps: use one')
    const effects = [flags.finish ? `Places units again, in ${to}.` : `Copies the keys of ${from} to ${to}.`]
    if (flags.withoutMissing) effects.push('The units of machines that are missing there move to other machines.')
    const ended = await confirm(context, flags, { effects, question: 'Finish?', isHarmless: !flags.withoutMissing })
    if (ended !== undefined) return ended
    const credentials = await readCredentials(context)
    const other = contextOfTarget(context, flags)
    const hasOtherUser = other.globals.username !== context.globals.username
    const otherCredentials = hasOtherUser ? await readCredentials(other) : credentials
    await using source = connect(context, from, { tls: await readClientTls(context), ...credentials })
    await using target = connect(context, to, { tls: await readClientTls(other), ...otherCredentials })
    const migration: StoreMigrationOptions = {
      from: source,
      to: target,
      keyspace: createKeyspace(flags.fleetPrefix),
      prefixes: [createKeyspace(flags.flannelPrefix).prefix, ...flags.prefix],
      clock,
    }
    // Repeat the prefix flags, so that the printed command can be pasted. Credentials and TLS files are left out.
    const same = [
      ...(given.fleetPrefix ? [`--fleet-prefix ${flags.fleetPrefix} `] : []),
      ...(given.flannelPrefix ? [`--flannel-prefix ${flags.flannelPrefix} `] : []),
      ...flags.prefix.map((key) => `--prefix ${key} `),
    ].join('')
    const stores = `${same}${from} ${to}`
    if (flags.finish) return await finish(context, migration, flags.withoutMissing, stores)
    const { entries, written, removed } = await (flags.switch ? switchStore : copyStoreKeys)(migration, signal)
    const afterSwitch = [
      `daemons may be switched now, in any order: point fleetd and flanneld to ${to} and restart them`,
      'until all are switched units keep running where they are, and none is placed or moved',
      `next: kvctl migrate --finish ${stores}`,
      `to go back instead: point them to ${from} again, then kvctl migrate --finish ${same}${to} ${from}`,
    ]
    io.stdout.write(`the same in both stores: ${entries} keys (${written} written now, ${removed} removed)\n`)
    io.stdout.write(renderLines(flags.switch ? afterSwitch : [`next: kvctl migrate --switch ${stores}`]))
    return exitCode.done
  },
})

async function finish(
  { io, signal }: KvctlContext,
  migration: StoreMigrationOptions,
  isComplete: boolean,
  stores: string,
): Promise<number> {
  const finished = await finishMigration(migration, isComplete, signal)
  if (finished.kind === 'waits') {
    throw kvctlError(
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

/** The context for the target store: each `--to-…` flag or variable overrides the source's setting. */
function contextOfTarget(context: KvctlContext, flags: FlagValues<typeof migrateFlags>): KvctlContext {
  const { globals, io, readPassword } = context
  const setting = (flag: `to${'Username' | 'CaFile' | 'CrlFile' | 'CertFile' | 'KeyFile'}`): string | undefined =>
    flags[flag] || io.env[flagEnvVariableName('ETCDCTL_', flag)]
  return {
    ...context,
    globals: {
      ...globals,
      username: setting('toUsername') || globals.username,
      caFile: setting('toCaFile') || globals.caFile,
      crlFile: setting('toCrlFile') || globals.crlFile,
      certFile: setting('toCertFile') || globals.certFile,
      keyFile: setting('toKeyFile') || globals.keyFile,
    },
    readPassword: () => readPassword('Password for the new store: '),
  }
}

type Access = Credentials & { readonly tls: ClientTls }

/** Writes the address of a store as fleetd and flanneld take it, because the output tells the user to give it to them. */
function normalizeStore(words: string): string {
  const [, api = '', list = ''] = /^(v[23]\+)?(.*)$/s.exec(words) ?? []
  const endpoints = list.split(',').map((word) => {
    // Refuse credentials in a URL, because the URL is printed as part of the next command.
    if (/^[^/]*\/\/[^/]*@/.test(word)) throw badArgumentError('no user in the address of a store: set ETCDCTL_USERNAME')
    const endpoint = parseLenientEndpoint(word)
    if (!endpoint.ok) throw badArgumentError(endpoint.error.message)
    return endpoint.value
  })
  return api + endpoints.join()
}

function connect(context: KvctlContext, store: string, access: Access): EtcdStore {
  const { random, clock } = context
  return connectEtcd({
    endpoints: store.split(','),
    ...access,
    requestTimeoutMs: requestTimeoutMsFromFlags(context),
    random,
    clock,
  })
}
