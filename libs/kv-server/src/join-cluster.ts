/** Asks a running cluster who this member is, before it joins. Rules: docs/rules/etcd-v2.md §5.1, §5.2, §8.2. */
import { type HttpClient, headerOf, readText } from '@cluster/http'
import { describeError } from '@cluster/prelude'
import { KvServerError } from './errors.ts'

/** What a member must know before it has a log of its own. */
export type JoinedCluster = {
  readonly memberId: string
  readonly clusterId: string
  readonly members: readonly { readonly id: string; readonly peerUrls: readonly string[] }[]
}

export type JoinOptions = {
  /** Of this member, as it was added with them. */
  readonly peerUrls: readonly string[]
  /** Peer URLs of other members; one answer is enough. */
  readonly others: readonly string[]
  readonly client: Pick<HttpClient, 'fetch'>
}

const answerMs = 5000

/**
 * @throws KvServerError `kv-server/not-joined`: this member was not added; `kv-server/lost-log`: it has run before;
 *   `kv-server/no-answer`
 */
export async function findCluster({ peerUrls, others, client }: JoinOptions): Promise<JoinedCluster> {
  const failures: string[] = []
  let refusal: KvServerError | undefined
  for (const url of others) {
    try {
      const { clusterId, members } = await askForMembers(url, client)
      const self = members.find((member) => isSame(member.peerUrls, peerUrls))
      if (self?.name === '') return { memberId: self.id, clusterId, members }
      // It may be behind: the next one may know better.
      refusal = self === undefined ? notAdded(peerUrls) : startedBefore(self.id, peerUrls)
    } catch (error) {
      failures.push(`${url}: ${describeError(error).join('; ')}`)
    }
  }
  if (refusal !== undefined) throw refusal
  throw new KvServerError('kv-server/no-answer', `no member of the cluster answers: ${failures.join(', ')}`, {
    hint: 'check the peer URLs of the other members, and that they run',
  })
}

const notAdded = (peerUrls: readonly string[]): KvServerError =>
  new KvServerError('kv-server/not-joined', `the cluster has no member with the peer URL ${peerUrls.join()}`, {
    hint: `add it first: kvctl member add NAME ${peerUrls[0]}`,
  })

const startedBefore = (id: string, peerUrls: readonly string[]): KvServerError =>
  new KvServerError(
    'kv-server/lost-log',
    `member ${id} has already been bootstrapped, and its data directory is empty`,
    {
      hint: `replace it by a new member: kvctl member remove ${id}, kvctl member add NAME ${peerUrls[0]}`,
    },
  )

type PeersMember = {
  readonly name?: string
  readonly id: string
  readonly peerURLs: readonly string[]
  readonly clientURLs?: readonly string[]
}

/** The members as the one at this peer URL knows them. Rejects if it does not say. */
export async function askForMembers(url: string, client: JoinOptions['client'], signal?: AbortSignal) {
  const response = await client.fetch({ url: `${url}/members`, timeToHeadersMs: answerMs, signal })
  const text = await readText(response.body)
  const clusterId = headerOf(response.headers, 'x-etcd-cluster-id')
  if (response.status !== 200 || clusterId === undefined)
    throw new Error(`status ${response.status} for ${url}/members`)
  // Ids are numbers there, beyond what a number holds.
  const listed: readonly PeersMember[] = JSON.parse(text.replace(/"id":(\d+)/g, '"id":"$1"'))
  const members = listed.map(({ id, name = '', peerURLs, clientURLs }) => ({
    id: BigInt(id).toString(16),
    name,
    peerUrls: peerURLs,
    clientUrls: clientURLs ?? [],
  }))
  return { clusterId, members }
}

const isSame = (left: readonly string[], right: readonly string[]): boolean =>
  [...left].sort().join() === [...right].sort().join()
