/// <reference path="./prom-client-parts.d.ts" />
/** Implements the Meter port with prom-client, which is loaded only by programs that collect metrics. */

import type { Counter, Gauge, Histogram, Meter } from '@cluster/prelude'
import { assert, getOrCreate } from '@cluster/prelude'

/** A registry of metrics, which can render them for a Prometheus scrape. */
export type Metrics = {
  readonly meter: Meter
  /** Renders all metrics in Prometheus' text format. */
  readonly text: () => Promise<string>
  /** The Content-Type of `text`. */
  readonly contentType: string
}

const secondsBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120]
const bytesBuckets = [64, 256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304, 16_777_216]

/**
 * Creates an empty metrics registry. Declaring a name twice returns the same metric; with another type or other labels
 * it throws InvariantError. So does a counter whose name lacks `_total`, or another metric whose name has it.
 */
export async function createMetrics(): Promise<Metrics> {
  const client = {
    Counter: (await import('prom-client/lib/counter.js')).default,
    Gauge: (await import('prom-client/lib/gauge.js')).default,
    Histogram: (await import('prom-client/lib/histogram.js')).default,
    Registry: (await import('prom-client/lib/registry.js')).default,
  }
  const registry = new client.Registry()
  const signatures = new Map<string, string>()

  type MetricConfig = { name: string; help: string; labelNames: readonly string[]; registers: [typeof registry] }

  /** Adds validation and reuse by name to the constructor of one type of metric. */
  function declaring<Metric>(
    type: keyof Meter,
    create: (config: MetricConfig) => Metric,
  ): (name: string, help: string, labelNames?: readonly string[]) => Metric {
    const metrics = new Map<string, Metric>()
    return (name, help, labelNames = []) => {
      const signature = `${type} ${labelNames.join()}`
      const known = signatures.get(name) ?? signature
      assert(known === signature, `metric ${name} is already declared as ${known}`)
      assert(/^[a-z_][a-z0-9_]*$/.test(name), `a metric's name has only lower-case letters, digits and _: ${name}`)
      // etcd's dashboards read gauges of this family whose names end in `_total`.
      const isWellNamed = (type === 'counter') === name.endsWith('_total') || name.startsWith('etcd_debugging_')
      assert(isWellNamed, `counters end in _total, other metrics do not: ${name}`)
      const metric = getOrCreate(metrics, name, () => create({ name, help, labelNames, registers: [registry] }))
      signatures.set(name, signature)
      return metric
    }
  }

  const meter: Meter = {
    counter: declaring<Counter>('counter', (config) => {
      const counter = new client.Counter(config)
      return { add: (labels = {}, by = 1) => counter.inc(labels, by) }
    }),
    gauge: declaring<Gauge>('gauge', (config) => {
      const gauge = new client.Gauge(config)
      return { set: (value, labels = {}) => gauge.set(labels, value) }
    }),
    histogram: declaring<Histogram>('histogram', (config) => {
      const buckets = config.name.endsWith('_bytes') ? bytesBuckets : secondsBuckets
      const histogram = new client.Histogram({ ...config, buckets })
      return { observe: (value, labels = {}) => histogram.observe(labels, value) }
    }),
  }
  return { meter, text: () => registry.metrics(), contentType: registry.contentType }
}

/**
 * Like `createMetrics`, plus the process's own metrics: memory, CPU time, event loop and file descriptors. Their
 * collection starts at the first scrape, so a daemon that is never scraped does not sample its event loop.
 */
export async function createProcessMetrics(): Promise<Metrics> {
  const metrics = await createMetrics()
  let processRegistry: ReturnType<typeof collectProcessMetrics> | undefined
  const text = async (): Promise<string> => {
    processRegistry ??= collectProcessMetrics()
    return `${await metrics.text()}\n${await (await processRegistry).metrics()}`
  }
  return { ...metrics, text }
}

async function collectProcessMetrics() {
  const { collectDefaultMetrics, Registry } = await import('prom-client')
  const register = new Registry()
  collectDefaultMetrics({ register })
  // These gauges are named like counters, which `promtool check metrics` rejects. Each is the sum of another gauge.
  for (const what of ['handles', 'requests', 'resources']) register.removeSingleMetric(`nodejs_active_${what}_total`)
  return register
}
