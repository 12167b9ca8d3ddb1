/** Reads the members of an etcd or kvd cluster, and the health of each, through their client ports. */

import { isRequestNotSentError, readText } from '@cluster/http'
import { KvError } from '@cluster/kv'
import { type Clock, isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import { resolveEndpoint } from './endpoints.ts'
import type { V2Connection } from './exchange.ts'
import { noSpaceRemedy } from './limits.ts'
import { optionalArray, optionalString, parseBody } from './v2-api/json.ts'
import { parseMembers, type V2Member } from './v2-api/members.ts'

/** A member of the store, with its role and its health. */
export type EtcdMemberState = Omit<V2Member, 'clientUrls'> & {
  /** False for a learner. */
  readonly votes: boolean
  /** Always false for etcd, whose health check does not tell. */
  readonly leads: boolean
  /** How many log entries the member lags behind; always 0 for etcd. Absent if the member does not answer. */
  readonly behind?: number | undefined
  readonly problems?: readonly string[] | undefined
  /** Those of `problems` that are about another member. */
  readonly peerProblems?: readonly { readonly about: string; readonly text: string }[] | undefined
  /** Why a member of kvd cannot acknowledge entries, although it answers. */
  readonly stall?: v.InferOutput<typeof reportSchema>['stall']
  /** Why a member inside fleetd has no state although its machine answers, as another member has found. */
  readonly silence?: 'certificate' | 'no-store' | undefined
  /** The port at which this client cannot reach a member that works. The other fields then come from another member. */
  readonly unreachedPort?: number | undefined
  /** It is a member of the etcd in which the endpoints keep their keys. The other fields then come from one of those. */
  readonly isUpstream?: true | undefined
}

/** The part of a connection that reports on the store's members. */
export type EtcdMembers = {
  /** The members of the store and their health, whichever API the keys use. @throws KvError `kv/unavailable` */
  readonly memberStates: () => Promise<readonly EtcdMemberState[]>
}

type ListedMember = V2Member & { readonly isLearner?: boolean | undefined }

const answerMs = 3000

/** How long the members may take to answer before those that do are asked about the others. */
const hedgeMs = 500

/**
 * Asks all members in parallel. One that does not answer has the state that the others see, because the fault may be
 * this client's. If the store does not list its members, or none of them can be reached at the URLs that they advertise
 * (as behind a proxy), each endpoint counts as one member.
 *
 * @throws KvError `kv/unavailable` if nothing answers
 */
export async function readEtcdMemberStates(connection: V2Connection): Promise<readonly EtcdMemberState[]> {
  const endpoints = connection.endpoints.all
  const unavailable = (cause?: unknown) =>
    new KvError('kv/unavailable', `no member of the store answers its health check, at ${endpoints.join(', ')}`, {
      cause,
    })
  const listed = await Promise.any(endpoints.map((endpoint) => listMembers(connection, endpoint))).catch(
    ({ errors }: AggregateError) => {
      if (errors.every(isNotReached))
        throw unavailable(errors.find((one) => isClusterError(one, 'http/tls')) ?? errors[0])
      return undefined
    },
  )
  const asMembers = endpoints.map((url) => ({ id: url, name: '', peerUrls: [url], clientUrls: [url] }))
  for (const members of listed === undefined ? [asMembers] : [listed, asMembers]) {
    const states = await askMembers(connection, members)
    if (states.some(({ behind }) => behind !== undefined)) return states
  }
  throw unavailable()
}

const isNotReached = (error: unknown): boolean => isRequestNotSentError(error) || isClusterError(error, 'http/timeout')

/** Whether an answer is incomplete, or slow enough that a second source should be asked meanwhile. */
export async function needsSecondSource(isComplete: Promise<boolean>, clock: Pick<Clock, 'sleep'>): Promise<boolean> {
  const decided = new AbortController()
  try {
    return !(await Promise.race([isComplete, clock.sleep(hedgeMs, decided.signal).then(() => false)]))
  } finally {
    decided.abort()
  }
}

async function askMembers(connection: V2Connection, members: readonly ListedMember[]) {
  const asked = members.map(({ clientUrls }) => firstAnswer(clientUrls, (url) => readReport(connection, url)))
  const all = Promise.all(asked)
  const isComplete = all.then((reports) => !reports.includes(undefined))
  const views = (await needsSecondSource(isComplete, connection.clock))
    ? asked.map(async (report, at) =>
        (await report)?.member === undefined
          ? undefined
          : firstAnswer(members[at]?.clientUrls ?? [], (url) => readViewOfMembers(connection, url)),
      )
    : []
  const reports = await all
  const upstream = reports.find((report) => report?.upstream !== undefined)?.upstream
  if (upstream !== undefined) return upstream.map((state) => ({ ...state, isUpstream: true as const }))
  const states = toStates(members, reports)
  if (await isComplete) return states
  const seen = (await Promise.all(views)).flatMap((view) => view ?? [])
  const known = seen.length > 0 ? seen : inferStates(states, reports)
  return states.map((state, at): EtcdMemberState => {
    if (state.behind !== undefined) return state
    const sightings = known.filter(({ id }) => id === state.id)
    const working = sightings.find(({ behind }) => behind !== undefined)
    if (working !== undefined) return { ...state, ...working, unreachedPort: portOf(members[at]?.clientUrls[0]) }
    return { ...state, silence: sightings.find(({ silence }) => silence !== undefined)?.silence }
  })
}

/**
 * For etcd and kvd, which do not tell how they see the others. A member that follows a leader
 * proves a quorum. If that needs silent members, those about which it does not complain count as working.
 */
function inferStates(
  states: readonly EtcdMemberState[],
  reports: readonly (Report | undefined)[],
): readonly Sighting[] {
  const voters = states.filter(({ votes }) => votes)
  const silent = voters.filter(({ behind }) => behind === undefined)
  const witness = reports.find((report) => report?.hasLeader === true)
  if (witness === undefined || 2 * silent.length < voters.length) return []
  return silent
    .filter(({ id }) => !witness.peerProblems?.some(({ about }) => about === id))
    .map(({ id }) => ({ id, leads: witness.leader === id, behind: 0 }))
}

function portOf(url = ''): number | undefined {
  if (!URL.canParse(url)) return undefined
  const { port, protocol } = new URL(url)
  return Number(port) || (protocol === 'https:' ? 443 : 80)
}

function toStates(members: readonly ListedMember[], reports: readonly (Report | undefined)[]) {
  const [latest] = reports.filter((report) => report !== undefined).sort((a, b) => b.appliedIndex - a.appliedIndex)
  return members.map(({ id, name, peerUrls, isLearner }, at): EtcdMemberState => {
    const report = reports[at]
    const memberId = report?.member ?? id
    // An endpoint that does not answer has no known ID, so it counts as a voter.
    const isKnown = !URL.canParse(memberId)
    return {
      id,
      name,
      peerUrls,
      votes: (isKnown ? latest?.voters?.includes(memberId) : undefined) ?? isLearner !== true,
      leads: report !== undefined && latest?.leader === memberId,
      behind: report && (latest?.appliedIndex ?? 0) - report.appliedIndex,
      problems: report?.problems.length ? report.problems : undefined,
      peerProblems: report?.peerProblems?.length ? report.peerProblems : undefined,
      stall: report?.stall,
    }
  })
}

const firstAnswer = <Answer>(urls: readonly string[], ask: (url: string) => Promise<Answer>) =>
  Promise.any(urls.map(ask)).catch(() => undefined)

/** The answer of etcd's gRPC gateway to `MemberList`. IDs are decimal there. */
const v3MembersSchema = v.object({
  members: v.array(
    v.object({
      ID: v.pipe(v.string(), v.digits()),
      name: optionalString,
      peerURLs: optionalArray(v.string()),
      clientURLs: optionalArray(v.string()),
      isLearner: v.optional(v.boolean()),
    }),
  ),
})

async function listMembers(connection: V2Connection, endpoint: string): Promise<readonly ListedMember[]> {
  const v2 = await request(connection, 'GET', endpoint, '/v2/members')
  if (v2.status === 200) return parseMembers(v2.text)
  const { members } = parseBody(
    v3MembersSchema,
    (await request(connection, 'POST', endpoint, '/v3/cluster/member/list')).text,
  )
  return members.map(({ ID, name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner }) => ({
    id: BigInt(ID).toString(16),
    name,
    peerUrls,
    clientUrls,
    isLearner,
  }))
}

/** kvd's `/status`. */
const reportSchema = v.object({
  member: v.optional(v.string()),
  leader: v.optional(v.string()),
  appliedIndex: v.number(),
  voters: v.optional(v.array(v.string())),
  problems: v.array(v.string()),
  peerProblems: v.optional(v.array(v.object({ about: v.string(), text: v.string() }))),
  stall: v.optional(v.picklist(['log', 'no-leader'])),
  /** From a fleetd whose store is in an etcd. */
  upstream: v.optional(
    v.array(
      v.object({
        id: v.string(),
        name: v.string(),
        peerUrls: v.array(v.string()),
        votes: v.boolean(),
        leads: v.boolean(),
        behind: v.optional(v.number()),
        problems: v.optional(v.array(v.string())),
      }),
    ),
  ),
})
const healthSchema = v.object({ health: v.union([v.string(), v.boolean()]), reason: optionalString })

type Report = v.InferOutput<typeof reportSchema> & { readonly hasLeader: boolean }

/** Reads kvd's `/status`, or else etcd's `/health`. */
async function readReport(connection: V2Connection, url: string): Promise<Report> {
  const status = await request(connection, 'GET', url, '/status')
  if (status.status === 200) {
    const report = parseBody(reportSchema, status.text)
    return { ...report, hasLeader: report.leader !== undefined && report.stall === undefined }
  }
  const { health, reason } = parseBody(healthSchema, (await request(connection, 'GET', url, '/health')).text)
  const hasLeader = String(health) === 'true'
  const remedy = reason === 'ALARM NOSPACE' ? `; ${noSpaceRemedy}` : ''
  const problem = `its health check fails${reason === '' ? '' : `: ${reason}`}${remedy}`
  return { appliedIndex: 0, problems: hasLeader ? [] : [problem], hasLeader }
}

/** A member as another one sees it. */
const sightingSchema = v.object({
  ...v.partial(v.pick(reportSchema, ['problems', 'peerProblems', 'stall'])).entries,
  id: v.string(),
  leads: v.boolean(),
  behind: v.optional(v.number()),
  silence: v.fallback(v.optional(v.picklist(['certificate', 'no-store'])), undefined),
})
type Sighting = v.InferOutput<typeof sightingSchema>

/** The member asks the others first, so this may take twice as long as its own state. */
async function readViewOfMembers(connection: V2Connection, url: string): Promise<readonly Sighting[]> {
  const { text } = await request(connection, 'GET', url, '/status?members', 2 * answerMs)
  return parseBody(v.object({ members: optionalArray(sightingSchema) }), text).members
}

/** Sends no credentials: these routes need none, and the URLs come from the store. */
async function request(
  { client, socketPath }: V2Connection,
  method: 'GET' | 'POST',
  endpoint: string,
  target: string,
  timeoutMs = answerMs,
) {
  const body = method === 'POST' ? '{}' : undefined
  const response = await client.fetch({
    socketPath,
    ...resolveEndpoint(endpoint, target),
    method,
    body,
    timeToHeadersMs: timeoutMs,
    idleTimeoutMs: answerMs,
  })
  return { status: response.status, text: await readText(response.body, { sizeBytesMax: 64 * 1024 }) }
}
