/** A long list, of which a screen asks only for the rows in sight. */
import type { FleetClient } from '@cluster/fleet-api'
import type { Cluster } from './cluster.ts'
import type { View } from './view.ts'

/** The rows from `start` up to `end`, which is excluded. */
export type ListWindow = {
  readonly start: number
  readonly end: number
  /** Keeps every row at its index while the rest of the query stays the same, so that a click hits the row it aimed at. */
  readonly isHeld: boolean
}

export type ListPage<Row> = {
  readonly total: number
  /** The index of the first of `rows`. */
  readonly start: number
  /** `row` is absent if the item has ceased to exist while the order is held. */
  readonly rows: readonly { readonly key: string; readonly row?: Row | undefined }[]
  /** Whether the held order differs from the current one. */
  readonly isOutdated: boolean
}

type List<Row, Summary> = {
  /** The unique names of all rows, filtered and sorted. */
  readonly keys: readonly string[]
  /** Called for the rows in sight, also for a held key that no longer passes the filter. */
  readonly row: (key: string) => Row | undefined
  /** The rest of the view's value. */
  readonly summary: Summary
}

/** A view of a list. While the order is held, rows show current data, and new rows are added at the end. */
export function listView<Query, Row, Summary>(
  compute: (cluster: Cluster, query: Query) => List<Row, Summary>,
): View<Query & { readonly window: ListWindow }, Summary & { readonly list: ListPage<Row> }> {
  // Scrolling starts a new subscription, so the order belongs to the session, which its client identifies.
  const orders = new WeakMap<FleetClient, { readonly question: string; readonly keys: readonly string[] }>()
  return async function* ({ fleet, clusters }, query) {
    const { start, end, isHeld } = query.window
    const question = JSON.stringify({ ...query, window: undefined })
    for await (const cluster of clusters()) {
      const { keys: current, row, summary } = compute(cluster, query)
      const shown = orders.get(fleet)
      const keys = isHeld && shown?.question === question ? [...new Set([...shown.keys, ...current])] : current
      orders.set(fleet, { question, keys })
      const rows = keys.slice(start, end).map((key) => ({ key, row: row(key) }))
      const isOutdated = keys.some((key, index) => key !== current[index])
      yield { ...summary, list: { total: keys.length, start, rows, isOutdated } }
    }
  }
}
