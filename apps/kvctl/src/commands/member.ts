/**
 * member list, add, update, remove.
 *
 * @see docs/rules/etcd-v2.md §7.5
 */

import type { CommandGroup } from '@cluster/cli'
import { isV2ApiError, type V2Api, type V2Member } from '@cluster/kv-client'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { describeFailure, failed, printPlainFailure } from '../failure.ts'
import { totalDeadline, withApi } from '../open-api.ts'
import { checkPeerUrl } from '../peer-url.ts'

/** One line for each member. */
const memberList = command({
  run: async (context, { args }) => {
    if (args.length !== 0) throw failed('No arguments accepted')
    return await withMembers(context, async ({ members }) => {
      const signal = totalDeadline(context)
      const all = await members.list({ signal })
      const leader = await members.leader({ signal }).catch((error: unknown) => {
        throw isV2ApiError(error) ? failed(`Failed to get leader:  ${describeFailure(error)}`) : error
      })
      context.io.stdout.write(all.map((member) => `${describeMember(member, leader)}\n`).join(''))
      return exitCode.done
    })
  },
})

function describeMember({ id, name, peerUrls, clientUrls }: V2Member, leader: V2Member): string {
  const peers = `peerURLs=${peerUrls.join(',')}`
  if (name === '') return `${id}[unstarted]: ${peers}`
  return `${id}: name=${name} ${peers} clientURLs=${clientUrls.join(',')} isLeader=${id === leader.id}`
}

/** Adds a member and prints the environment variables with which to start it. */
const memberAdd = command({
  usage: 'NAME PEER-URL',
  run: async (context, { args }) => {
    const [name, url, ...others] = args
    if (name === undefined || url === undefined || others.length > 0) {
      throw failed('Provide a name and a single member peerURL')
    }
    const wrong = checkPeerUrl(url)
    return await withMembers(context, async ({ members }) => {
      if (wrong !== undefined) throw failed(wrong)
      const signal = totalDeadline(context)
      const added = await members.add([url], { signal })
      context.io.stdout.write(`Added member named ${name} with ID ${added.id} to cluster\n\n`)
      const all = await members.list({ signal })
      const cluster = all.flatMap((member) =>
        member.peerUrls.map((peerUrl) => `${member.id === added.id ? name : member.name}=${peerUrl}`),
      )
      context.io.stdout.write(`ETCD_NAME="${name}"\n`)
      context.io.stdout.write(`ETCD_INITIAL_CLUSTER="${cluster.join(',')}"\n`)
      context.io.stdout.write('ETCD_INITIAL_CLUSTER_STATE="existing"\n')
      return exitCode.done
    })
  },
})

/** Removes a member by its ID. A name is not accepted. */
const memberRemove = command({
  usage: 'ID',
  run: async (context, { args }) => {
    const [id, ...others] = args
    if (id === undefined || others.length > 0) throw failed('Provide a single member ID')
    return await withMembers(context, async ({ members }) => {
      const signal = totalDeadline(context)
      const all = await members.list({ signal })
      for (const named of all.filter(({ name }) => name === id)) context.io.stderr.write(nameHint(named))
      if (!all.some((member) => member.id === id)) {
        throw failed(`Couldn't find a member in the cluster with an ID of ${id}.`)
      }
      await members.remove(id, { signal }).catch((error: unknown) => {
        throw isV2ApiError(error)
          ? failed(`Received an error trying to remove member ${id}: ${describeFailure(error)}`)
          : error
      })
      context.io.stdout.write(`Removed member ${id} from cluster\n`)
      return exitCode.done
    })
  },
})

/** etcdctl's exact text, including its name: tools/vectors/sets/etcdctl-v2/members.json. */
const nameHint = ({ name, id }: V2Member): string =>
  `Found a member named ${name}; if this is correct, please use its ID, eg:\n\tetcdctl member remove ${id}\n` +
  'For more details, read the documentation at ' +
  'https://github.com/coreos/etcd/blob/master/Documentation/runtime-configuration.md#remove-a-member\n\n'

const memberUpdate = command({
  usage: 'ID PEER-URL[,PEER-URL]',
  run: async (context, { args }) => {
    const [id, urls, ...others] = args
    if (id === undefined || urls === undefined || others.length > 0) {
      throw failed(
        'Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)',
      )
    }
    return await withMembers(context, async ({ members }) => {
      await members.update(id, urls.split(','), { signal: totalDeadline(context) })
      context.io.stdout.write(`Updated member with ID ${id} in cluster\n`)
      return exitCode.done
    })
  },
})

const withMembers = (context: Context, use: (api: V2Api) => Promise<number>): Promise<number> =>
  withApi(context, async (api) => {
    try {
      return await use(api)
    } catch (error) {
      if (context.signal.aborted) throw error
      return printPlainFailure(context, saidByServer(error))
    }
  })

/** As in etcdctl, 404, 409, 410 and 5xx show the server's message, and any other status only its number. */
function saidByServer(error: unknown): unknown {
  if (!isV2ApiError(error) || error.failure.kind !== 'refused') return error
  const { status } = error.failure.refusal
  return [404, 409, 410].includes(status) || status >= 500 ? error : failed(`unexpected status code ${status}`)
}

export const member: CommandGroup<Context> = {
  defaultSubcommand: 'help',
  subcommands: [
    { name: 'list', summary: 'List the members', ...memberList },
    { name: 'add', summary: 'Add a member', ...memberAdd },
    { name: 'remove', summary: 'Remove a member', ...memberRemove },
    { name: 'update', summary: 'Change the peer URLs of a member', ...memberUpdate },
  ],
}
