/**
 * The commands `member list`, `add`, `update` and `remove`, which manage the cluster's membership.
 *
 * @see docs/rules/etcd-v2.md §7.5
 */

import { booleanFlag, type Flags } from '@cluster/cli'
import { isV2ApiError, type V2Member } from '@cluster/kv-client/internal'
import { type AdminCommandDeclaration, defineAdminCommand } from '../admin-command.ts'
import { defineGroup } from '../define-command.ts'
import { asServerErrorResponse, describeFailure, kvctlError } from '../failure.ts'
import { checkPeerUrl } from '../peer-url.ts'

/** Declares a `member` subcommand. As in etcdctl, only HTTP 404, 409, 410 and 5xx print the server's message. */
const memberCommand = <F extends Flags>(
  name: string,
  summary: string,
  { run, ...declaration }: AdminCommandDeclaration<F>,
) =>
  defineAdminCommand<F>(name, summary, {
    ...declaration,
    run: (...given) =>
      run(...given).catch((error: unknown) => {
        const { status = 500 } = asServerErrorResponse(error) ?? {}
        throw [404, 409, 410].includes(status) || status >= 500 ? error : kvctlError(`unexpected status code ${status}`)
      }),
  })

const list = memberCommand('list', 'List the members', {
  run: async ({ members, deadline }) => {
    const options = deadline()
    const all = await members.list(options)
    const leader = await members.leader(options).catch((error: unknown) => {
      throw isV2ApiError(error) ? kvctlError(`Failed to get leader:  ${describeFailure(error)}`) : error
    })
    return all.map((member) => describeMember(member, leader))
  },
})

function describeMember({ id, name, peerUrls, clientUrls }: V2Member, leader: V2Member): string {
  const peers = `peerURLs=${peerUrls.join(',')}`
  if (name === '') return `${id}[unstarted]: ${peers}`
  return `${id}: name=${name} ${peers} clientURLs=${clientUrls.join(',')} isLeader=${id === leader.id}`
}

/** Adds a member and prints the environment variables with which to start it. */
const add = memberCommand('add', 'Add a member', {
  usage: 'NAME PEER-URL',
  operandsMessage: 'Provide a name and a single member peerURL',
  run: async ({ members, deadline, context }, [name = '', url = '']) => {
    const wrong = checkPeerUrl(url)
    if (wrong !== undefined) throw kvctlError(wrong)
    const options = deadline()
    const added = await members.add([url], options)
    context.io.stdout.write(`Added member named ${name} with ID ${added.id} to cluster\n\n`)
    const cluster = (await members.list(options)).flatMap((member) =>
      member.peerUrls.map((peerUrl) => `${member.id === added.id ? name : member.name}=${peerUrl}`),
    )
    return [`ETCD_NAME="${name}"`, `ETCD_INITIAL_CLUSTER="${cluster.join()}"`, 'ETCD_INITIAL_CLUSTER_STATE="existing"']
  },
})

/** Removes a member by its ID. A name is not accepted. */
const remove = memberCommand('remove', 'Remove a member', {
  usage: 'ID',
  operandsMessage: 'Provide a single member ID',
  flags: { force: booleanFlag({ help: 'Remove it even if the reachable members would not form a quorum' }) },
  run: async ({ members, deadline, context }, [id = ''], flags) => {
    const options = deadline()
    const all = await members.list(options)
    for (const named of all.filter(({ name }) => name === id)) context.io.stderr.write(nameHint(named))
    if (!all.some((member) => member.id === id))
      throw kvctlError(`Couldn't find a member in the cluster with an ID of ${id}.`)
    await members.remove(id, { ...options, isForced: flags.force }).catch((error: unknown) => {
      if (!isV2ApiError(error)) throw error
      throw kvctlError(`Received an error trying to remove member ${id}: ${describeFailure(error)}`)
    })
    return [`Removed member ${id} from cluster`]
  },
})

/** etcdctl's hint when a member is given by name, not ID: tools/vectors/sets/etcdctl-v2/members.json. */
const nameHint = ({ name, id }: V2Member): string =>
  `Found a member named ${name}; if this is correct, please use its ID, eg:\n\tetcdctl member remove ${id}\n` +
  'For more details, read the documentation at ' +
  'https://github.com/coreos/etcd/blob/master/Documentation/runtime-configuration.md#remove-a-member\n\n'

const update = memberCommand('update', 'Change the peer URLs of a member', {
  usage: 'ID PEER-URL[,PEER-URL]',
  operandsMessage:
    'Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)',
  run: async ({ members, deadline }, [id = '', urls = '']) => {
    await members.update(id, urls.split(','), deadline())
    return [`Updated member with ID ${id} in cluster`]
  },
})

export const member = defineGroup([list, add, remove, update])
