/** Lets a client use all members of the store, also those that come later. The endpoints that it was given stay in use. */

import { readText } from '@cluster/http'
import { type Clock, describeError, type Logger, type Random } from '@cluster/prelude'
import { type Connection, fetchFrom } from './exchange.ts'
import { parseMembers } from './v2-api/members.ts'

export type KnownMembers = {
  /** What `keep` was last given, in an earlier run. */
  readonly before: string | undefined
  /** Called when the members have changed, with a small text for the next run. */
  readonly keep: (text: string) => Promise<void>
}

export type FollowMembersOptions = KnownMembers & {
  readonly endpoints: Pick<Connection['endpoints'], 'all' | 'replace'>
  /** The client URLs of all members. */
  readonly list: () => Promise<readonly string[]>
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

const lookMs = 10_000

/** Takes up the members of the earlier run at once, then looks from time to time until the signal fires. */
export async function followMembers(options: FollowMembersOptions, signal: AbortSignal): Promise<void> {
  const { endpoints, before = '', keep, list, clock, random, log } = options
  const given = endpoints.all
  // Never from https to http.
  const schemes = given.map((url) => new URL(url).protocol)
  const usable = (urls: readonly string[]): readonly string[] =>
    urls.flatMap((url) => (URL.canParse(url) && schemes.includes(new URL(url).protocol) ? [new URL(url).origin] : []))
  // At other endpoints there may be another store.
  const head = `members of ${given.toSorted().join(' ')}\n`
  if (before.startsWith(head)) endpoints.replace([...given, ...usable(before.slice(head.length).split('\n'))])
  let kept = before
  while (!signal.aborted) {
    // A store that is away is reported by those who need it.
    const members = usable(await list().catch(() => [])).toSorted()
    const text = `${head}${members.join('\n')}\n`
    if (members.length > 0 && text !== kept) {
      kept = text
      endpoints.replace([...given, ...members])
      await keep(text).catch((error: unknown) =>
        log.warn('the members of the store are not remembered', { error: describeError(error).join(': ') }),
      )
      log.info('members of the store', { endpoints: members.join() })
    }
    await clock.sleep(lookMs * (0.5 + random.next() / 2), signal)
  }
}

/** Asks the endpoint that is in use. */
export async function listClientUrls(connection: Connection, signal: AbortSignal): Promise<readonly string[]> {
  const [endpoint = ''] = connection.endpoints.inOrder()
  const request = { method: 'GET', target: '/v2/members', signal, idleTimeoutMs: connection.requestTimeoutMs } as const
  const { body } = await fetchFrom(connection, endpoint, request)
  return parseMembers(await readText(body, { sizeBytesMax: 64 * 1024 })).flatMap(({ clientUrls }) => clientUrls)
}
