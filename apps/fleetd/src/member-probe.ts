/** Asks the members of the store for their states, and tells one that is down from one that answers in another way. */
import { FleetError } from '@cluster/fleet'
import type { FleetStoreMember } from '@cluster/fleet-api'
import type { HttpClient } from '@cluster/http'
import { readMemberStates } from '@cluster/kv-server/internal'
import { isClusterError } from '@cluster/prelude'
import { siblingUrl } from '@cluster/trust'

type Client = Pick<HttpClient, 'fetch'>

/** The states as this machine sees them, and the IDs of the members to which its requests have failed. Never rejects. */
export async function probeMembers(listed: Parameters<typeof readMemberStates>[0], client: Client) {
  const failures = new Map<string, unknown>()
  const fetch: Client['fetch'] = (request) =>
    client.fetch(request).catch((error: unknown) => {
      failures.set(request.url, error)
      throw error
    })
  const failed = new Set<string>()
  const explain = async (state: FleetStoreMember): Promise<FleetStoreMember> => {
    const [url = ''] = state.peerUrls
    const error = failures.get(`${url}/status`)
    if (state.behind !== undefined || error === undefined) return state
    failed.add(state.id)
    if (isClusterError(error, 'http/tls')) return { ...state, silence: 'certificate' }
    return { ...state, silence: await findSilence(url, error, client) }
  }
  return { states: await Promise.all((await readMemberStates(listed, { fetch })).map(explain)), failed }
}

/**
 * A store that refuses a client's certificate only closes the connection, as does one that is ending. The join port
 * tells them apart: it asks for no certificate, and it is open before the store is.
 */
async function findSilence(peerUrl: string, error: unknown, client: Client): Promise<FleetStoreMember['silence']> {
  const isCut = isClusterError(error, 'http/connection-reset')
  if (!isCut && !isClusterError(error, 'http/connection-refused')) return undefined
  try {
    ;(await client.fetch({ url: `${siblingUrl(peerUrl, 'peer', 'join')}/join`, timeToHeadersMs: 1000 })).discard()
    return isCut ? 'certificate' : 'no-store'
  } catch (second) {
    return isClusterError(second, 'http/tls') ? 'certificate' : undefined
  }
}

/** Why a store that has not opened finds no quorum with these other members; `undefined` if enough of them answer. */
export function explainMissingQuorum(others: readonly FleetStoreMember[], nowMs: number): FleetError | undefined {
  const silent = others.filter(({ behind }) => behind === undefined)
  if (2 * (others.length - silent.length + 1) > others.length + 1) return undefined
  const urlsOf = (members: readonly FleetStoreMember[]): string => members.map(({ peerUrls }) => peerUrls[0]).join(', ')
  const refusing = silent.filter(({ silence }) => silence === 'certificate')
  if (refusing.length > 0) {
    const message = `the store waits: ${urlsOf(refusing)} and this machine refuse each other's certificates`
    const hint = `compare the clocks: here it is ${new Date(nowMs).toISOString()}. If that is right: fleetctl doctor`
    return new FleetError('fleet/silent-store', message, { hint })
  }
  const message = `the store waits for most of its members, and gets no answer from ${urlsOf(silent)}`
  const hint = 'they may be down, or only cut off from here: run "fleetctl doctor" there'
  return new FleetError('fleet/silent-store', message, { hint })
}
