/**
 * Keeps a client's endpoints in sync with the store's membership, like etcd's auto-sync. A configured endpoint that is no
 * member stays only if it is the one that answers, as a proxy does, or when no member answers.
 */

import { getHeader, type HttpClient } from '@cluster/http'
import { createHandle, describeError, type Trigger } from '@cluster/prelude'
import type { EtcdClientState, SavedMemberList } from './connect-options.ts'
import { fetchText, type V2Connection } from './exchange.ts'
import { parseSavedMembers, renderSavedMembers } from './saved-members.ts'
import { parseMembers } from './v2-api/members.ts'

type FollowMembersOptions = SavedMemberList &
  Pick<EtcdClientState, 'endpoints' | 'clock' | 'random' | 'log'> & {
    /** The client URLs of all members. */
    readonly list: () => Promise<readonly string[]>
    /** Notified when the members may have changed: see `withChangeNotice`. */
    readonly changed: Trigger
  }

const syncIntervalMs = 10_000
/** The longest further wait while the store does not change, and no request fails. */
const idleMs = 300_000

/** Adds the members saved by the previous run at once, then polls the member list until the signal aborts. */
export async function autoSyncEndpoints(options: FollowMembersOptions, signal: AbortSignal): Promise<void> {
  const { endpoints, before = '', keep, list, changed, clock, random, log } = options
  const given = endpoints.all
  // Accept a member's URL only if a configured endpoint has the same scheme, to prevent a downgrade to http.
  const schemes = given.map((url) => new URL(url).protocol)
  const usable = (urls: readonly string[]): readonly string[] =>
    urls.flatMap((url) => (URL.canParse(url) && schemes.includes(new URL(url).protocol) ? [new URL(url).origin] : []))
  const saved = parseSavedMembers(before, given)
  if (saved.length > 0) endpoints.replace([...given, ...usable(saved)])
  const atStart = endpoints.all
  let kept = before
  while (!signal.aborted) {
    const askedMs = clock.monotonicMs()
    // Ignore errors here: the requests that need the store report an outage.
    const members = usable(await list().catch(() => [])).toSorted()
    const text = renderSavedMembers(members, given)
    const isKept = (url: string): boolean => members.includes(url) || endpoints.answeredAtMs(url) >= askedMs
    // The last list may be from a member that has turned out to be revoked, and that has named only itself.
    endpoints.replace(members.length > 0 ? [...given.filter(isKept), ...members] : [...endpoints.all, ...atStart])
    if (members.length > 0 && text !== kept) {
      kept = text
      await keep(text).catch((error: unknown) =>
        log.warn('the members of the store are not remembered', { error: describeError(error).join(': ') }),
      )
      log.info('members of the store', { endpoints: members.join() })
    }
    await clock.sleep(syncIntervalMs * (0.5 + random.next() / 2), signal)
    if (members.length > 0) await changed.wait(idleMs, signal)
  }
}

/** Calls `onChange` when a request fails, or an answer has another index than the one before. A new member writes its key. */
export function withChangeNotice(client: HttpClient, onChange: () => void): HttpClient {
  let last: string | undefined
  return {
    addresses: client.addresses,
    ...createHandle(client.close),
    async fetch(request) {
      const response = await client.fetch(request).catch((error: unknown) => {
        onChange()
        throw error
      })
      const index = getHeader(response.headers, 'X-Etcd-Index') ?? last
      if (index !== last || response.status >= 500) onChange()
      last = index
      return response
    },
  }
}

/** Lists the client URLs of all members, from the preferred endpoint. */
export const listClientUrls = async (connection: V2Connection, signal: AbortSignal): Promise<readonly string[]> =>
  parseMembers(await fetchText(connection, '/v2/members', signal)).flatMap(({ clientUrls }) => clientUrls)
