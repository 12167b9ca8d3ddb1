/** The part of `/metrics` that describes the whole cluster. This file is loaded at the first scrape. */

import { createMetrics } from '@cluster/daemon'
import type { FleetClient } from '@cluster/fleet-api'
import { assessCluster, readClusterFacts, recordHealthMetrics, recordUsageMetrics } from '@cluster/fleet-ops/internal'
import { type Clock, describeError } from '@cluster/prelude'

/** Scrapes within this time share one result, so that a client with read access cannot keep fleetd busy. */
const resultMaxAgeMs = 5000
/** Reading the certificates costs a request to the store, and the parsing of one for each machine. */
const certificatesMaxAgeMs = 60_000

/** Returns the function that renders the cluster's health in Prometheus' text format. */
export function createHealthMetrics(client: FleetClient, clock: Clock): () => Promise<string> {
  const fleet = { ...client, certificates: cached(() => client.certificates(), clock, certificatesMaxAgeMs) }
  const render = async (): Promise<string> => {
    // Without the registry, the health metrics say so.
    const usage = client.listUsage().catch(() => [])
    const facts = await readClusterFacts({ fleet, clock }).catch((error: unknown) => ({
      store: undefined,
      unanswered: [{ subject: 'the cluster', error: describeError(error).join('; ') }],
    }))
    const { meter, text } = await createMetrics()
    recordHealthMetrics(meter, assessCluster(facts), clock.nowMs())
    recordUsageMetrics(meter, await usage)
    return await text()
  }
  return cached(render, clock, resultMaxAgeMs)
}

/** Reuses the result of `read`, also while it is pending. A failure is not kept. */
function cached<Value>(read: () => Promise<Value>, clock: Clock, maxAgeMs: number): () => Promise<Value> {
  let last: { readonly atMs: number; readonly value: Promise<Value> } | undefined
  return () => {
    if (last !== undefined && clock.monotonicMs() - last.atMs < maxAgeMs) return last.value
    last = { atMs: clock.monotonicMs(), value: read() }
    last.value.catch(() => {
      last = undefined
    })
    return last.value
  }
}
