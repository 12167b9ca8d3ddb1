/** `member`: lists and changes the membership. */

import { booleanFlag, listFlag } from '@cluster/cli'
import { type EtcdApi, type EtcdResponse, etcdMethods } from '@cluster/etcd-api'
import { defineGroup } from '../define-command.ts'
import { badArguments, defineV3Command, failure, operands, parseId, type V3Context } from './command.ts'
import { connect, perform } from './connection.ts'
import { acknowledgement, checkFormat, type Field, headerFields, print, printLines } from './output.ts'

const peerUrls = listFlag({ placeholder: 'URL,...', help: 'Where the other members reach this one' })
const padded = (id = 0n): string => id.toString(16).padStart(16)

function checkUrls(urls: readonly string[]): readonly string[] {
  if (urls.length === 0) throw badArguments('member peer urls not provided')
  const bad = urls.find((url) => !/^(https?|unixs?):/.test(url))
  if (bad !== undefined) throw failure(`URL scheme must be http, https, unix, or unixs: ${bad}`)
  return urls
}

/** JSON tools round 64-bit numbers, so `--hex` makes the IDs text. */
const withHexIds = ({ header, members }: EtcdResponse<'memberList'>) => ({
  header: header && { ...header, clusterId: header.clusterId.toString(16), memberId: header.memberId.toString(16) },
  members: members.map((one) => ({ ...one, id: one.id.toString(16) })),
})

const list = defineV3Command({
  async run(context) {
    await using api = await connect(context)
    const response = await api.memberList({})
    const { members } = response
    print(context, {
      json: context.globals.hex ? withHexIds(response) : response,
      table: [
        ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER'],
        ...members.map(({ id, name, peerUrls, clientUrls, isLearner }) =>
          [id.toString(16), name === '' ? 'unstarted' : 'started', name, peerUrls, clientUrls, isLearner].map(String),
        ),
      ],
      fields: [
        ...headerFields(response),
        ...members.flatMap((one): (Field | undefined)[] => [
          ['ID', one.id],
          ['Name', one.name],
          ...one.peerUrls.map((url): Field => ['PeerURL', url]),
          ...one.clientUrls.map((url): Field => ['ClientURL', url]),
          ['IsLearner', one.isLearner],
          undefined,
        ]),
      ],
      protobuf: () => etcdMethods.memberList.response.encode(response),
    })
  },
})

const add = defineV3Command({
  usage: 'NAME --peer-urls URL',
  description: 'Prints the settings with which to start the new member.',
  flags: { peerUrls, learner: booleanFlag({ help: 'The member gets no vote until it is promoted' }) },
  async run(context, { flags, args }) {
    const [name] = operands(args, 1, args.length === 0 ? 'member name not provided' : 'too many arguments')
    const urls = checkUrls(flags.peerUrls)
    checkFormat(context)
    await using api = await connect(context)
    const response = await api.memberAdd({ peerUrls: urls, isLearner: flags.learner })
    const { header, member: added, members } = response
    print(
      context,
      acknowledgement(response, `Member ${padded(added?.id)} added to cluster ${padded(header?.clusterId)}`),
    )
    if (context.globals.writeOut !== 'simple') return
    const cluster = members.flatMap((one) =>
      one.peerUrls.map((url) => `${one.id === added?.id ? name : one.name}=${url}`),
    )
    printLines(context, [
      '',
      `ETCD_NAME="${name}"`,
      `ETCD_INITIAL_CLUSTER="${cluster}"`,
      `ETCD_INITIAL_ADVERTISE_PEER_URLS="${urls}"`,
      'ETCD_INITIAL_CLUSTER_STATE="existing"',
    ])
  },
})

const idOf = (args: readonly string[]): bigint =>
  parseId(operands(args, 1, 'member ID is not provided')[0], 'member ID arg')

async function change(
  context: V3Context,
  [id, verb]: readonly [bigint, string],
  call: (api: EtcdApi) => Promise<EtcdResponse<'memberRemove'>>,
): Promise<void> {
  await perform(context, async (api) => {
    const response = await call(api)
    return acknowledgement(response, `Member ${padded(id)} ${verb} cluster ${padded(response.header?.clusterId)}`)
  })
}

const changeById = (method: 'memberRemove' | 'memberPromote', verb: string) =>
  defineV3Command({
    usage: 'ID',
    run: (context, { args }) => change(context, [idOf(args), verb], (api) => api[method]({ id: idOf(args) })),
  })

const update = defineV3Command({
  usage: 'ID --peer-urls URL',
  flags: { peerUrls },
  async run(context, { flags, args }) {
    const request = { id: idOf(args), peerUrls: checkUrls(flags.peerUrls) }
    await change(context, [request.id, 'updated in'], (api) => api.memberUpdate(request))
  },
})

export const member = defineGroup([
  { name: 'list', summary: 'List the members', ...list },
  { name: 'add', summary: 'Add a member', ...add },
  { name: 'remove', summary: 'Remove a member', ...changeById('memberRemove', 'removed from') },
  { name: 'update', summary: 'Change the peer URLs of a member', ...update },
  { name: 'promote', summary: 'Give a learner its vote', ...changeById('memberPromote', 'promoted in') },
])
