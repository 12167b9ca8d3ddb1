/** The members of a store, as its local replica knows them, or else as another member tells at its peer port. */
import { type HttpClient, isLocalOnly, urlHostname } from '@cluster/http'
import { fetchMembersFromPeer } from '../join-cluster.ts'
import type { ListedMember } from '../member-states.ts'
import type { StoreMembersApi } from '../member-store.ts'

export type MemberDirectoryOptions = {
  readonly ownPeerUrl: string
  /** The peer URLs to ask before any member list is known. */
  readonly seeds: readonly string[]
  readonly client: Pick<HttpClient, 'fetch'>
  readonly signal: AbortSignal
}

const isLoopback = (url: string): boolean => isLocalOnly({ kind: 'tcp', host: urlHostname(url), port: 0 })

/** Creates the directory, which is empty until its first `refresh`. */
export function createMemberDirectory({ ownPeerUrl, seeds, client, signal }: MemberDirectoryOptions) {
  let members: readonly ListedMember[] | undefined
  // Peers that use TLS must not be exchanged for clients without it, and a loopback URL means another machine's loopback.
  const isUsable = (url: string): boolean =>
    URL.canParse(url) &&
    (ownPeerUrl.startsWith('https:') ? /^https:/ : /^https?:/).test(url) &&
    (isLoopback(ownPeerUrl) || !isLoopback(url))
  let otherClientUrls: readonly string[] = []
  return {
    /** Reads the list again. Never rejects: without an answer, the last list is kept. */
    async refresh(local: Pick<StoreMembersApi, 'list'> | undefined): Promise<readonly ListedMember[]> {
      const peerUrls = (members?.flatMap((member) => member.peerUrls) ?? seeds).filter((url) => url !== ownPeerUrl)
      const ask = async (url: string) => (await fetchMembersFromPeer(url, client, signal)).members
      const before = members
      members = await (local?.list() ?? Promise.any(peerUrls.map(ask)).catch(() => members))
      if (members !== before)
        otherClientUrls = (members ?? [])
          .flatMap(({ peerUrls, clientUrls }) => (peerUrls.includes(ownPeerUrl) ? [] : clientUrls))
          .filter(isUsable)
      return members ?? []
    },
    /** The client URLs of the other members, as of the last `refresh`. */
    otherClientUrls: (): readonly string[] => otherClientUrls,
  }
}
