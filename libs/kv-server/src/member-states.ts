/** Reads the state of each member from its peer port (docs/formats/peer.md). */
import { type HttpClient, readText } from '@cluster/http'
import { type MemberStatus, parseMemberStatus } from '@cluster/replica/internal'

/** A member of the store's cluster, as the members API lists it. */
export type ListedMember = {
  /** Hex, shortest form. */
  readonly id: string
  /** Empty if the member has not started yet. */
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
}

export type MemberState = Omit<ListedMember, 'clientUrls'> & {
  /** False for a learner: a new member does not vote until it has nearly caught up with the log. */
  readonly votes: boolean
  readonly leads: boolean
  /** How many log entries the member lags behind. Absent if it does not answer. */
  readonly behind?: number | undefined
  /** The problems that the member reports, if any. */
  readonly problems?: readonly string[] | undefined
  /** Those of `problems` that are about another member. */
  readonly peerProblems?: MemberStatus['peerProblems'] | undefined
  /** Why it cannot acknowledge entries, although it answers. */
  readonly stall?: MemberStatus['stall']
}

const answerMs = 3000

/** Asks all members in parallel. Never rejects: a member that does not answer has no `behind`. */
export async function readMemberStates(
  members: readonly Omit<ListedMember, 'clientUrls'>[],
  client: Pick<HttpClient, 'fetch'>,
): Promise<readonly MemberState[]> {
  const answers = await Promise.all(members.map(({ peerUrls }) => askOne(peerUrls, client)))
  const said = answers.map((status, at) => (isClusterOfItsOwn(members[at]?.id, status, answers) ? undefined : status))
  const heard = said.filter((status) => status !== undefined)
  const term = Math.max(...heard.map((status) => status.term))
  const newest = heard.filter((status) => status.term === term)
  const latest = newest.find(({ leader }) => leader !== undefined) ?? newest[0]
  // Not the commit index, which a member whose disk hangs still learns.
  const applied = Math.max(...heard.map((status) => status.applied))
  return members.map(({ id, name, peerUrls }, at) => {
    const status = said[at]
    const votes = latest?.voters.includes(id) ?? name !== ''
    const leads = status !== undefined && latest?.leader === id
    const problems = status?.problems?.length ? status.problems : undefined
    const peerProblems = status?.peerProblems?.length ? status.peerProblems : undefined
    const behind = status && applied - status.applied
    return { id, name, peerUrls, votes, leads, behind, problems, peerProblems, stall: status?.stall }
  })
}

/**
 * Whether a member is the only voter in its own eyes, while another member votes and does not follow it. It has then
 * returned from an old disk image, or has forced a new cluster, and its term says nothing about this one.
 */
const isClusterOfItsOwn = (
  id: string | undefined,
  status: MemberStatus | undefined,
  all: readonly (MemberStatus | undefined)[],
): boolean =>
  status?.voters.join() === id &&
  all.some((other) => other !== undefined && other.leader !== id && other.voters.some((voter) => voter !== id))

async function askOne(
  peerUrls: readonly string[],
  client: Pick<HttpClient, 'fetch'>,
): Promise<MemberStatus | undefined> {
  for (const url of peerUrls) {
    try {
      const response = await client.fetch({ url: `${url}/status`, timeToHeadersMs: answerMs })
      const text = await readText(response.body)
      if (response.status === 200) return parseMemberStatus(text)
    } catch {
      // Try the member's next URL.
    }
  }
  return undefined
}
