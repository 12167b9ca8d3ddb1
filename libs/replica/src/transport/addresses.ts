/**
 * Chooses the URLs for dialing other members. Updating the member list needs a leader, so members that have all moved
 * use their configured URLs. The handshake names the receiver, so dialing the wrong member is harmless.
 */
import type { ProblemsByTopic } from '../problems.ts'
import type { MembershipView } from './peers.ts'

/** The peer URLs in this member's settings. */
export type PeerUrlSettings = {
  readonly own: readonly string[]
  /** The configured peer URLs of all members. */
  readonly all: readonly string[]
}

type MemberList = Pick<MembershipView, 'self' | 'members'>

const ownListedUrls = ({ self, members }: MemberList): readonly string[] =>
  members.find(({ id }) => id === self)?.peerUrls ?? []

/** Whether the member list has none of the URLs that this member is configured with. */
export function hasOwnPeerUrlChanged(list: MemberList, { own }: PeerUrlSettings): boolean {
  const listed = ownListedUrls(list)
  return listed.length > 0 && own.length > 0 && !own.some((url) => listed.includes(url))
}

/** The peers' URLs from the settings. Empty unless this member's URL has changed, because settings are often stale. */
export const configuredPeerUrls = (list: MemberList, configured: PeerUrlSettings): readonly string[] =>
  hasOwnPeerUrlChanged(list, configured) ? configured.all.filter((url) => !configured.own.includes(url)) : []

/** The health warning for a leaderless member whose configured peer URL differs from the one in the member list. */
export const changedPeerUrlProblem = (list: MemberList, { own }: PeerUrlSettings): ProblemsByTopic => ({
  address: `this member has a new address: it is listed at ${ownListedUrls(list).join()}, and its settings say ${own.join()}; if the others have moved too, list the new peer URLs of all members in its settings`,
})
