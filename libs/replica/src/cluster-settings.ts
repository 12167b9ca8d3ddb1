/** Validates a member's settings, and derives from them the cluster ID, bootstrap log entry and peer listener. */
import { createHash, X509Certificate } from 'node:crypto'
import { isLocalOnly, type ListenAddress, type PeerTls } from '@cluster/http'
import { tryOrUndefined } from '@cluster/prelude'
import { ReplicaError } from './errors.ts'
import { encodeInitialMembers } from './founding.ts'

/** The identity of this member, and how it reaches the others. Only `id` and `members` are required. */
export type ClusterSettings = {
  /** This member's ID: up to 64 letters, digits, dots, dashes and underscores. It cannot be reused after removal. */
  readonly id: string
  /**
   * The URL of each member by its ID, including this one. All founding members need the same list. After the first
   * start, the list in the log applies, unless this member has a new URL: it then tries these too.
   */
  readonly members: Readonly<Record<string, string>>
  /** For a member that was added to a running cluster: that cluster's `status.clusterId`. */
  readonly joins?: string | undefined
  /** Where to listen; default: host and port of this member's URL. */
  readonly listen?: ListenAddress | undefined
  /**
   * For `https` URLs: this member's `key` and `cert`, and the `ca` that signed those of all members. A member's certificate
   * must be valid for both a server and a client, and the holder of any such certificate of `ca` counts as a member.
   */
  readonly tls?: PeerTls | undefined
  /** Allows listening beyond loopback without `tls.ca`. Any host that reaches the port can then change the state. */
  readonly trustsNetwork?: boolean | undefined
}

export type ResolvedClusterSettings = ReturnType<typeof resolveClusterSettings>

/** @throws ReplicaError `replica/invalid-member` */
export function resolveClusterSettings({ id, members, joins, listen, tls, trustsNetwork = false }: ClusterSettings) {
  const all = Object.entries(members)
    .map(([id, url]) => ({ id, url }))
    .sort((left, right) => (left.id < right.id ? -1 : 1))
  for (const [at, member] of all.entries()) checkNewMember(member, all.slice(0, at), tls)
  const url = all.find((member) => member.id === id)?.url
  if (url === undefined) throw invalidMember(id, 'it is not in members', 'list this member too, with its URL')
  const address = listen ?? addressOf(new URL(url))
  if (tls?.ca === undefined && !trustsNetwork && !isLocalOnly(address)) {
    throw invalidMember(
      id,
      `everybody who reaches ${url} could change the state`,
      'set tls with a ca, or trustsNetwork',
    )
  }
  checkExtKeyUsage(id, tls?.cert)
  const listed = all.map(({ id, url }) => ({ id, peerUrls: [url] }))
  return {
    url,
    // Initial members with different member lists derive different cluster IDs, and so reject each other.
    // The ID is used only if the log is new.
    clusterId: joins ?? createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 16),
    founding: joins === undefined ? encodeInitialMembers(listed) : null,
    peerPort: {
      // A member can change the whole state, so the certificate of a mere client of the same CA is not enough.
      listen: [{ address, tls: tls && { ...tls, allowedClients: tls.allowedClients ?? ('peers' as const) } }],
      members: listed,
      configured: { own: [url], all: all.map((member) => member.url) },
    },
  }
}

/** The OIDs of the extended key usages serverAuth and clientAuth (RFC 5280 §4.2.1.12). */
const peerUsages = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2']

/** The other members would only cut the connection. A malformed certificate is reported when the port opens. */
function checkExtKeyUsage(id: string, cert: PeerTls['cert']): void {
  const usages = cert === undefined ? undefined : tryOrUndefined(() => new X509Certificate(cert).keyUsage)
  if (usages === undefined || peerUsages.every((usage) => usages.includes(usage))) return
  const hint = "issue it with serverAuth and clientAuth; in @cluster/pki, use issueCertificate with profile: 'peer'"
  throw invalidMember(id, 'tls.cert is not valid for both a server and a client', hint)
}

type Addressed = { readonly id: string; readonly url: string }

/** @throws ReplicaError `replica/invalid-member` */
export function checkNewMember({ id, url }: Addressed, others: readonly Addressed[], tls: PeerTls | undefined): void {
  if (!/^[\w.-]{1,64}$/.test(id))
    throw invalidMember(id, 'this is no id', 'use up to 64 letters, digits, dots, dashes and underscores')
  const scheme = tls === undefined ? 'http' : 'https'
  if (!URL.canParse(url) || !new RegExp(`^${scheme}://[\\w.:[\\]-]+$`).test(url)) {
    throw invalidMember(
      id,
      `its URL is ${url}`,
      `write ${scheme}://HOST:PORT; https and the option tls belong together`,
    )
  }
  const twin = others.find((other) => other.id === id || other.url === url)
  if (twin !== undefined)
    throw invalidMember(id, `there is a member ${twin.id} at ${twin.url}`, 'give each member its own id and URL')
}

function addressOf({ hostname, port, protocol }: URL): ListenAddress {
  const usualPort = protocol === 'https:' ? 443 : 80
  return { kind: 'tcp', host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? usualPort : Number(port) }
}

const invalidMember = (id: string, why: string, hint: string): ReplicaError =>
  new ReplicaError('replica/invalid-member', `member ${JSON.stringify(id)}: ${why}`, { hint })
