/** `lease`: grants, renews, lists and revokes leases. */

import { booleanFlag } from '@cluster/cli'
import { type EtcdResponse, etcdErrors, type ResponseHeader } from '@cluster/etcd-api'
import { defineGroup } from '../define-command.ts'
import {
  badArguments,
  defineV3Command,
  failure,
  operands,
  parseId,
  reasonOf,
  syntaxErrorOf,
  type V3Context,
  v3Exit,
} from './command.ts'
import { connect, perform } from './connection.ts'
import { Struct } from './go-json.ts'
import { keepAlive, renew } from './keep-alive.ts'
import { acknowledgement, checkFormat, type Field, headerFields, print, printLines } from './output.ts'

const hexOf = (id: bigint): string => id.toString(16).padStart(16, '0')
const idOf = (args: readonly string[], name: string, needed = 'lease ID as argument'): bigint =>
  parseId(operands(args, 1, `lease ${name} command needs ${needed}`)[0], 'lease ID arg')
const failedTo = (verb: string) => (error: unknown) => {
  throw failure(`failed to ${verb} lease (${reasonOf(error)})`)
}

/** etcd's client embeds the header in its lease responses. */
const withHeader = (header: ResponseHeader | undefined, fields: object): Struct =>
  new Struct({
    cluster_id: header?.clusterId,
    member_id: header?.memberId,
    revision: header?.revision,
    raft_term: header?.raftTerm,
    ...fields,
  })

const grant = defineV3Command({
  usage: 'SECONDS',
  async run(context, { args }) {
    const [seconds] = operands(args, 1, 'lease grant command needs TTL argument')
    if (!/^-?\d{1,15}$/.test(seconds)) throw badArguments(`bad TTL (${syntaxErrorOf(seconds)})`)
    checkFormat(context)
    await using api = await connect(context)
    const response = await api.leaseGrant({ ttl: Number(seconds) }).catch(failedTo('grant'))
    const { header, id, ttl } = response
    print(context, {
      json: withHeader(header, { ID: id, TTL: ttl, Error: response.error }),
      simple: [`lease ${hexOf(id)} granted with TTL(${ttl}s)`],
      fields: [...headerFields(response), ['ID', id], ['TTL', ttl]],
    })
  },
})

const revoke = defineV3Command({
  usage: 'ID',
  async run(context, { args }) {
    const id = idOf(args, 'revoke', '1 argument')
    await perform(context, async (api) =>
      acknowledgement(await api.leaseRevoke({ id }).catch(failedTo('revoke')), `lease ${hexOf(id)} revoked`),
    )
  },
})

const timetolive = defineV3Command({
  usage: 'ID',
  flags: { keys: booleanFlag({ help: 'Also print the attached keys' }) },
  async run(context, { flags, args }) {
    const id = idOf(args, 'timetolive')
    await using api = await connect(context)
    const response = await api.leaseTimeToLive({ id, keys: flags.keys })
    const { header, ttl, grantedTtl, keys } = response
    const attached = flags.keys ? `, attached keys([${keys.map((key) => Buffer.from(key)).join(' ')}])` : ''
    const state = `granted with TTL(${grantedTtl}s), remaining(${ttl}s)${attached}`
    print(context, {
      json: withHeader(header, { id, ttl, 'granted-ttl': grantedTtl, keys: keys.length > 0 ? keys : null }),
      simple: [`lease ${hexOf(id)} ${grantedTtl === 0 && ttl === -1 ? 'already expired' : state}`],
      fields: [
        ...headerFields(response),
        ['ID', id],
        ['TTL', ttl],
        ['GrantedTTL', grantedTtl],
        ...keys.map((key): Field => ['Key', key]),
      ],
    })
  },
})

const list = defineV3Command({
  async run(context) {
    await using api = await connect(context)
    const response = await api.leaseLeases({})
    const ids = response.leases.map(({ id }) => id)
    print(context, {
      json: withHeader(response.header, { leases: ids.map((id) => new Struct({ id })) }),
      simple: [`found ${ids.length} leases`, ...ids.map(hexOf)],
      fields: [...headerFields(response), ...ids.map((id): Field => ['ID', id])],
    })
  },
})

const printRenewal = (context: V3Context, response: EtcdResponse<'leaseKeepAlive'>): void =>
  print(context, {
    json: withHeader(response.header, { ID: response.id, TTL: response.ttl }),
    simple: [`lease ${hexOf(response.id)} keepalived with TTL(${response.ttl})`],
    fields: [...headerFields(response), ['ID', response.id], ['TTL', response.ttl]],
  })

const keepAliveCommand = defineV3Command({
  usage: 'ID',
  flags: { once: booleanFlag({ help: 'Renew it once, and exit' }) },
  async run(context, { flags, args }) {
    const id = idOf(args, 'keep-alive')
    const timeoutMs = context.globals.commandTimeout
    await using api = await connect(context)
    if (flags.once) {
      const renewal = await renew(api, id, AbortSignal.any([context.signal, AbortSignal.timeout(timeoutMs)]))
      if (renewal.ttl === 0) throw failure(etcdErrors.leaseNotFound[1], v3Exit.badConnection)
      return printRenewal(context, renewal)
    }
    for await (const renewal of keepAlive(context, api, id, timeoutMs)) printRenewal(context, renewal)
    if (context.globals.writeOut === 'simple') printLines(context, [`lease ${hexOf(id)} expired or revoked.`])
  },
})

export const lease = defineGroup([
  { name: 'grant', summary: 'Create a lease', ...grant },
  { name: 'revoke', summary: 'End a lease, and delete its keys', ...revoke },
  { name: 'timetolive', summary: 'Print the remaining time of a lease', ...timetolive },
  { name: 'list', summary: 'List the leases', ...list },
  { name: 'keep-alive', summary: 'Renew a lease until interrupted', ...keepAliveCommand },
])
