/**
 * Pagination of lists. Offsets wrap at 65,536 as in the original fleetd, unless the list is so long that a client
 * would then loop for ever. Source: docs/rules/fleet.md §8 "Pages", trap 51.
 */

import { decodePageToken, encodePageToken } from '@cluster/fleet-api'
import { err, ok, type Result } from '@cluster/prelude'
import type { ClusterView } from '../registry/cluster-view.ts'
import { brakeWarningHeader } from './brake.ts'
import type { ApiContext, RouteRequest } from './context.ts'
import { customReply, type ErrorReply, errorReply } from './reply.ts'

/**
 * Replies with the page of a list that the request asks for.
 *
 * @param list all items of a view, in order
 * @param convert applied only to the items on the page
 */
export async function pagedReply<Item, Listed>(
  { readView, tokenLimit }: Pick<ApiContext, 'readView' | 'tokenLimit'>,
  { request, signal }: RouteRequest,
  list: (view: ClusterView) => readonly Item[],
  convert: (item: Item, view: ClusterView) => Listed,
) {
  const page = requestedPage(request.query, tokenLimit)
  if (!page.ok) return page.error
  const view = await readView(page.value, signal)
  const { items, nextPageToken } = pageOf(list(view), page.value, tokenLimit)
  const listed = items.map((item) => convert(item, view))
  return customReply({ items: listed, nextPageToken }, { headers: brakeWarningHeader(view) })
}

/** The page number in a query's `nextPageToken`, counted from 1; 1 if there is no token. */
function requestedPage(query: URLSearchParams, limit: number): Result<number, ErrorReply> {
  const given = query.getAll('nextPageToken')
  if (given.length > 1) return err(errorReply(400, 'too many values for page token'))
  const [token] = given
  if (token === undefined) return ok(1)
  const decoded = decodePageToken(token, limit)
  return decoded.ok ? ok(decoded.value.page) : err(errorReply(400, decoded.error.message))
}

/** Cuts out one page. As in the original, a page that is exactly full has a token even if no item follows. */
function pageOf<Item>(items: readonly Item[], page: number, limit: number) {
  const wrap = (place: number): number => (items.length > 0xffff ? place : place & 0xffff)
  const start = wrap((page - 1) * limit)
  const end = wrap(start + limit)
  if (start >= items.length) return { items: [], nextPageToken: undefined }
  const isFull = items.length >= end
  return {
    items: items.slice(start, isFull ? end : undefined),
    nextPageToken: isFull ? encodePageToken({ limit, page: (page + 1) & 0xffff }) : undefined,
  }
}

/** The values of a map in the order of their keys. */
export const valuesByKeyOrder = <Value>(map: ReadonlyMap<string, Value>): readonly Value[] =>
  [...map].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, value]) => value)
