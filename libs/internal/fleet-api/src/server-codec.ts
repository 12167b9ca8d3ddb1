/** The encoders that the daemon needs outside of a route's reply. */

import { renderGoJson } from '@cluster/go-text'
import type { FleetErrorResponse } from './errors.ts'
import { errorBody } from './schema.ts'
import { type ServerEvent, watchEventSchemas } from './watch-schema.ts'
import { encode, type Schema } from './wire.ts'

/** The body of an error reply. */
export const renderError = (code: number, message: string, refusals?: FleetErrorResponse['refusals']): string =>
  renderGoJson(encode(errorBody, { error: { code, message, refusals } }))

/** One server-sent event of `GET watch`. Without an ID, the client keeps that of the event before. */
export function renderServerSentEvent(event: ServerEvent, id?: string): string {
  const json = encode<Schema>(watchEventSchemas[event.kind], event)
  // The events that must have the JSON of the lists all have an ID. For the others, the native encoder is faster.
  return id === undefined
    ? `event: ${event.kind}\ndata: ${JSON.stringify(json)}\n\n`
    : `event: ${event.kind}\nid: ${id}\ndata: ${renderGoJson(json)}\n\n`
}
