import { textParam } from '../../shell/search-params.ts'

/** The search parameters of every screen with a log. They are the flags of `fleetctl logs`; `machine` is an ID. */
export const logParams = {
  machine: textParam,
  grep: textParam,
  priority: textParam,
  since: textParam,
  until: textParam,
}

export type LogSearch = { readonly [Key in keyof typeof logParams]?: string | undefined }
