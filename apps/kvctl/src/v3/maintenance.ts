/** `endpoint`, `defrag`, `move-leader` and `alarm`. */

import { booleanFlag, integerFlag } from '@cluster/cli'
import { type EtcdApi, type EtcdResponse, isEtcdError } from '@cluster/etcd-api'
import { renderGoDuration } from '@cluster/go-text'
import { defineGroup } from '../define-command.ts'
import { badArguments, defineV3Command, failure, operands, parseId, reasonOf, type V3Context } from './command.ts'
import { connect, endpointsOf } from './connection.ts'
import { Struct } from './go-json.ts'
import {
  acknowledgement,
  bare,
  checkFormat,
  type Field,
  headerFields,
  print,
  printLines,
  renderSize,
} from './output.ts'

const cluster = booleanFlag({ help: 'Ask every member of the cluster, not only the given endpoints' })

/** The endpoints to ask, and the members that have none: a member publishes its client URLs when it first starts. */
async function targetsOf(
  context: V3Context,
  isWholeCluster: boolean,
): Promise<{ readonly endpoints: readonly string[]; readonly unstarted: readonly string[] }> {
  if (!isWholeCluster) return { endpoints: endpointsOf(context), unstarted: [] }
  await using api = await connect(context)
  const { members } = await api.memberList({})
  return {
    endpoints: members.flatMap(({ clientUrls }) => clientUrls),
    unstarted: members.flatMap(({ id, clientUrls }) => (clientUrls.length > 0 ? [] : `member ${id.toString(16)}`)),
  }
}

async function callAt<Value>(context: V3Context, endpoint: string, call: (api: EtcdApi) => Promise<Value>) {
  await using api = await connect(context, [endpoint])
  return await call(api)
}

/** Asks the endpoints one after the other, shows the answers, and then fails if one endpoint has. */
async function askEach<Value>(
  context: V3Context,
  { isWholeCluster, task }: { readonly isWholeCluster: boolean; readonly task: (endpoint: string) => string },
  call: (api: EtcdApi) => Promise<Value>,
  show: (answers: readonly (readonly [endpoint: string, answer: Value])[]) => void,
): Promise<void> {
  const answers: [string, Value][] = []
  let reason: string | undefined
  for (const endpoint of (await targetsOf(context, isWholeCluster)).endpoints) {
    try {
      answers.push([endpoint, await callAt(context, endpoint, call)])
    } catch (error) {
      context.signal.throwIfAborted()
      reason = reasonOf(error)
      context.io.stderr.write(`Failed to ${task(endpoint)} (${reason})\n`)
    }
  }
  show(answers)
  if (reason !== undefined) throw failure(reason)
}

/** A member is healthy if it serves a linearizable read and no alarm is active. A refusal also needs a quorum. */
async function checkHealth(api: EtcdApi): Promise<void> {
  await api.range({ key: Buffer.from('health') }).catch((error: unknown) => {
    if (!isEtcdError(error, 'permissionDenied')) throw error
  })
  const { alarms } = await api.alarm({})
  if (alarms.length > 0) throw failure(`Active Alarm(s): ${alarms.map(({ alarm }) => `${alarm} `).join('')}`)
}

/**
 * Why healthy endpoints are not one cluster; empty if they are. The halves of a cluster that was forced apart have the
 * same cluster ID, but one of them does not list the other's members.
 */
async function findSplit(context: V3Context, endpoints: readonly string[]): Promise<string> {
  if (endpoints.length < 2) return ''
  const asked = endpoints.map((endpoint) =>
    callAt(context, endpoint, (api) => api.memberList({})).then(
      ({ header, members }) => [{ endpoint, header, members }],
      () => [],
    ),
  )
  const views = (await Promise.all(asked)).flat()
  for (const { endpoint, header, members } of views) {
    const other = views.find(
      (one) => one.header?.clusterId !== header?.clusterId || !members.some(({ id }) => id === one.header?.memberId),
    )
    if (other !== undefined) return `${endpoint} and ${other.endpoint} are not members of the same cluster`
  }
  return ''
}

/** The errors in a member's status, such as a second cluster that no endpoint belongs to. etcd may deny the call. */
const readErrors = (api: EtcdApi): Promise<string> =>
  api.status({}).then(
    ({ errors }) => errors.join(', '),
    (error: unknown) => (isEtcdError(error, 'permissionDenied') ? '' : Promise.reject(error)),
  )

const health = defineV3Command({
  flags: { cluster },
  async run(context, { flags }) {
    const { clock, globals, io } = context
    const probe = async (endpoint: string) => {
      const startMs = clock.monotonicMs()
      const error = await callAt(context, endpoint, checkHealth).then(() => '', reasonOf)
      return { endpoint, health: error === '', took: renderGoDuration(clock.monotonicMs() - startMs), error }
    }
    const { endpoints, unstarted } = await targetsOf(context, flags.cluster)
    const probed = await Promise.all(endpoints.map(probe))
    const split = await findSplit(
      context,
      probed.flatMap((one) => (one.health ? one.endpoint : [])),
    )
    const results = await Promise.all(
      probed.map(async (one) => {
        const error = one.error || split || (await callAt(context, one.endpoint, readErrors).catch(reasonOf))
        return { ...one, health: error === '', error }
      }),
    )
    for (const endpoint of unstarted)
      results.push({ endpoint, health: false, took: '0s', error: 'it has no client URL; it may never have started' })
    const uncommitted = probed.flatMap((one) => (one.health ? [] : one.endpoint))
    const [healthy, failed] = [results.filter((one) => one.health), results.filter((one) => !one.health)]
    print(context, {
      json: results.map(({ error, ...rest }) => new Struct({ ...rest, ...(error && { error }) })),
      simple: healthy.map((one) => `${one.endpoint} is healthy: successfully committed proposal: took = ${one.took}`),
      table: [['ENDPOINT', 'HEALTH', 'TOOK', 'ERROR'], ...results.map((one) => Object.values(one).map(String))],
      fields: results.flatMap((one): (Field | undefined)[] => [
        ['Endpoint', one.endpoint],
        ['Health', one.health],
        ['Took', bare(one.took)],
        ['Error', bare(one.error)],
        undefined,
      ]),
    })
    for (const { endpoint, error } of globals.writeOut === 'simple' ? failed : [])
      io.stderr.write(
        `${endpoint} is unhealthy: ${uncommitted.includes(endpoint) ? 'failed to commit proposal: ' : ''}${error}\n`,
      )
    if (split !== '') throw failure('unhealthy cluster', undefined, 'stop the members that have the wrong data')
    if (failed.length > 0) throw failure('unhealthy cluster')
  },
})

const statusTitles = 'ENDPOINT,ID,VERSION,DB SIZE,IS LEADER,IS LEARNER,RAFT TERM,RAFT INDEX,RAFT APPLIED INDEX,ERRORS'

const statusRow = (endpoint: string, one: EtcdResponse<'status'>): readonly string[] =>
  [
    endpoint,
    one.header?.memberId.toString(16),
    one.version,
    renderSize(one.dbSize),
    one.leader === one.header?.memberId,
    one.isLearner,
    one.raftTerm,
    one.raftIndex,
    one.raftAppliedIndex,
    one.errors.join(', '),
  ].map(String)

const statusFields = (endpoint: string, one: EtcdResponse<'status'>): readonly (Field | undefined)[] => [
  ...headerFields(one),
  ['Version', one.version],
  ['DBSize', one.dbSize],
  ['Leader', one.leader],
  ['IsLearner', one.isLearner],
  ['RaftIndex', one.raftIndex],
  ['RaftTerm', one.raftTerm],
  ['RaftAppliedIndex', one.raftAppliedIndex],
  ['Errors', bare(`[${one.errors.join(' ')}]`)],
  ['Endpoint', endpoint],
  undefined,
]

const status = defineV3Command({
  flags: { cluster },
  run: (context, { flags }) =>
    askEach(
      context,
      { isWholeCluster: flags.cluster, task: (endpoint) => `get the status of endpoint ${endpoint}` },
      (api) => api.status({}),
      (answers) =>
        print(context, {
          json: answers.map(([Endpoint, Status]) => new Struct({ Endpoint, Status })),
          table: [statusTitles.split(','), ...answers.map((answer) => statusRow(...answer))],
          fields: answers.flatMap((answer) => statusFields(...answer)),
        }),
    ),
})

const hashkv = defineV3Command({
  flags: { cluster, rev: integerFlag({ help: 'Hash the history up to this revision (default: the newest)' }) },
  run: (context, { flags }) =>
    askEach(
      context,
      { isWholeCluster: flags.cluster, task: (endpoint) => `get the hash of endpoint ${endpoint}` },
      (api) => api.hashKv({ revision: flags.rev }),
      (answers) =>
        print(context, {
          json: answers.map(([Endpoint, HashKV]) => new Struct({ Endpoint, HashKV })),
          table: [['ENDPOINT', 'HASH'], ...answers.map(([endpoint, { hash }]) => [endpoint, String(hash)])],
          fields: answers.flatMap(([endpoint, one]): (Field | undefined)[] => [
            ...headerFields(one),
            ['Endpoint', endpoint],
            ['Hash', one.hash],
            undefined,
          ]),
        }),
    ),
})

export const endpoint = defineGroup([
  { name: 'health', summary: 'Check that each endpoint has a quorum and no alarm', ...health },
  { name: 'status', summary: 'Print the version, size and Raft state of each endpoint', ...status },
  { name: 'hashkv', summary: 'Print a hash of the history of each endpoint', ...hashkv },
])

export const defrag = defineV3Command({
  flags: { cluster },
  run: (context, { flags }) =>
    askEach(
      context,
      { isWholeCluster: flags.cluster, task: (endpoint) => `defragment etcd member[${endpoint}]` },
      (api) => api.defragment({}),
      (answers) =>
        printLines(
          context,
          answers.map(([endpoint]) => `Finished defragmenting etcd member[${endpoint}]`),
        ),
    ),
})

export const moveLeader = defineV3Command({
  usage: 'ID',
  description: 'One of the endpoints must be the leader.',
  async run(context, { args }) {
    const targetId = parseId(operands(args, 1, 'move-leader command needs 1 argument')[0], 'member ID arg')
    checkFormat(context)
    for (const endpoint of endpointsOf(context)) {
      await using api = await connect(context, [endpoint])
      const { header, leader } = await api.status({})
      if (header?.memberId !== leader) continue
      const text = `Leadership transferred from ${leader.toString(16)} to ${targetId.toString(16)}`
      return print(context, acknowledgement(await api.moveLeader({ targetId }), text))
    }
    throw badArguments(`no leader endpoint given at [${endpointsOf(context).join(' ')}]`)
  },
})

const printAlarms = (context: V3Context, response: EtcdResponse<'alarm'>): void =>
  print(context, {
    json: response,
    simple: response.alarms.map(({ memberId, alarm }) => `${memberId ? `memberID:${memberId} ` : ''}alarm:${alarm} `),
    fields: [
      ...headerFields(response),
      ...response.alarms.flatMap(({ memberId, alarm }): (Field | undefined)[] => [
        ['MemberID', memberId],
        ['AlarmType', bare(alarm)],
        undefined,
      ]),
    ],
  })

const alarmCommand = (isDisarming: boolean) =>
  defineV3Command({
    async run(context, { args }) {
      operands(args, 0, `alarm ${isDisarming ? 'disarm' : 'list'} command accepts no arguments`)
      checkFormat(context)
      await using api = await connect(context)
      const response = await api.alarm({})
      for (const one of isDisarming ? response.alarms : []) await api.alarm({ ...one, action: 'DEACTIVATE' })
      printAlarms(context, response)
    },
  })

export const alarm = defineGroup([
  { name: 'list', summary: 'List the active alarms', ...alarmCommand(false) },
  { name: 'disarm', summary: 'Clear all alarms', ...alarmCommand(true) },
])
