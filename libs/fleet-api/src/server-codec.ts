/** The encoders that the daemon needs outside of a route's reply. */
import { type JsonValue, renderGoJson } from '@cluster/go-text'
import { errorBody, type ServerEvent, type UnitReport, unitReport, watchEventSchemas } from './schema.ts'
import { decode, encode, type Schema } from './wire.ts'

/** The body of an error reply. */
export const renderError = (code: number, message: string): string =>
  renderGoJson(encode(errorBody, { error: { code, message } }))

/** One server-sent event of `GET watch`. */
export const renderEvent = (event: ServerEvent, id: string): string =>
  `event: ${event.kind}\nid: ${id}\ndata: ${renderGoJson(encode<Schema>(watchEventSchemas[event.kind], event))}\n\n`

/** Encodes an agent's report on a unit as JSON. The registry stores it in the same form as the API sends it. */
export const encodeReport = (report: UnitReport): JsonValue => encode(unitReport, report)

/** Decodes an agent's report on a unit from JSON; `undefined` if the value is not such a report. */
export function decodeReport(json: unknown): UnitReport | undefined {
  const report = decode(unitReport, json)
  return report.ok ? report.value : undefined
}
