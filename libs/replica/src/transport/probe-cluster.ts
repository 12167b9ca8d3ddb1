/** Guards a forced new cluster: asks the other members whether the cluster still works without this one. */
import { createHttpClient, getHeader, type HttpClient, type PeerTls, readText } from '@cluster/http'
import type { MemberId } from '@cluster/raft'
import { ReplicaError } from '../errors.ts'
import type { MembershipView } from './peers.ts'

const timeoutMs = 2000

/**
 * Checks before `--force-new-cluster` that the other members have no quorum. Unreachable members count as lost.
 *
 * @throws ReplicaError `replica/cluster-alive` if the others have a leader, or if enough of them run to elect one
 */
export async function assertQuorumIsLost(view: MembershipView, tls: PeerTls | undefined): Promise<void> {
  await using client = createHttpClient({ tls })
  await probeOtherMembers(view, client)
}

/** Like `assertQuorumIsLost`, but uses the given HTTP client: throws if the other members still have a quorum. */
export async function probeOtherMembers(view: MembershipView, client: Pick<HttpClient, 'fetch'>): Promise<void> {
  const { self, clusterId, members, configuration } = view
  const asked = members
    .filter(({ id }) => id !== self)
    .flatMap(({ id, peerUrls }) => peerUrls.map((url) => askStatus(client, id, url, clusterId)))
  const answers = (await Promise.all(asked)).filter((answer) => answer !== undefined)
  const running = [...new Set(answers.map(({ id }) => id))]
  // Only the leader's own answer counts: a learner never campaigns, so it keeps naming a leader that is long gone.
  const hasLeader = answers.some(({ id, leader }) => leader === id)
  const hasQuorum = 2 * configuration.voters.filter((id) => running.includes(id)).length > configuration.voters.length
  if (!hasLeader && !hasQuorum) return
  throw new ReplicaError(
    'replica/cluster-alive',
    `a new cluster is not forced, because the old one still works: members ${running.join(', ')} answer`,
    { hint: 'start this member without forcing a new cluster; or, to abandon the other members, stop them first' },
  )
}

async function askStatus(
  client: Pick<HttpClient, 'fetch'>,
  id: MemberId,
  url: string,
  clusterId: string,
): Promise<{ readonly id: MemberId; readonly leader: unknown } | undefined> {
  try {
    const response = await client.fetch({ url: `${url}/status`, signal: AbortSignal.timeout(timeoutMs) })
    const text = await readText(response.body)
    // Ignore other clusters: a restored backup has a new cluster ID, and may start while the original still runs.
    if (getHeader(response.headers, 'x-cluster') !== clusterId) return undefined
    return { id, leader: JSON.parse(text).leader }
  } catch {
    return undefined
  }
}
