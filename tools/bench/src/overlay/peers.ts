/**
 * Claims: flanneld programs the routes of 2,000 existing peers within 500 ms of writing its subnet file (goal 150 ms;
 * flannel 0.9.1 on similar hardware: vxlan 180 ms, host-gw 3.8 s). A new lease becomes a route within 20 ms (goal 5 ms;
 * flannel: 1.4 ms), regardless of the number of peers.
 */
import type { OverlayLab } from '@cluster/lab/overlay'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { cleanUp, type FlanneldSetup, startFlanneld } from './daemon.ts'
import {
  addPeerAddressRange,
  type BackendName,
  backendNames,
  largeNetworkCidr,
  makeNetwork,
  openLab,
  peerLease,
  writePeers,
} from './lab.ts'
import { type RouteWatch, watchRoutes } from './route-watch.ts'

export type RouteSetupResult = {
  readonly startToFileMs: number
  readonly fileToLastMs: number
  readonly cpuMs: number
  readonly rssBytes: number
}

const peerCount = 2000
const eventsPerRound = 60

/** Repeatedly starts flanneld with many leases in the store. Returns the report as Markdown. */
export async function benchPeers(rounds: number, { root, say }: BenchContext): Promise<string> {
  await using lab = await openLab(root, [1])
  await addPeerAddressRange(lab)
  await using watch = await watchRoutes(lab.host(1).network)
  const seats = await seatsWith(lab, root, peerCount)
  const results = new Map<string, RouteSetupResult[]>()
  for (let round = 1; round <= rounds; round += 1) {
    for (const { backend, seat } of seats) {
      const programmed = watch.whenRoutes(peerCount)
      const daemon = await startFlanneld(seat)
      const { startedMs, subnetFileMs } = daemon
      const lastMs = await programmed
      const { cpuSeconds, rssBytes } = daemon.readUsage()
      await daemon.stop()
      await cleanUp(seat)
      const [startToFileMs, fileToLastMs] = [subnetFileMs - startedMs, lastMs - subnetFileMs]
      say(
        `round ${round}, ${backend}: file ${startToFileMs.toFixed(0)} ms, last route ${fileToLastMs.toFixed(0)} ms later`,
      )
      results.set(backend, [
        ...(results.get(backend) ?? []),
        { startToFileMs, fileToLastMs, cpuMs: cpuSeconds * 1000, rssBytes },
      ])
    }
  }
  return peersReport(results)
}

/** Renders each backend's time to program all routes, as Markdown. */
export function peersReport(results: ReadonlyMap<string, readonly RouteSetupResult[]>): string {
  const rows = [...results].map(([name, programmings]) => {
    const middle = (of: (one: RouteSetupResult) => number): number => median(programmings.map(of))
    return [
      name,
      `${middle((one) => one.fileToLastMs).toFixed(0)} ms`,
      `${Math.min(...programmings.map((one) => one.fileToLastMs)).toFixed(0)} ms`,
      `${middle((one) => one.startToFileMs).toFixed(0)} ms`,
      `${middle((one) => one.cpuMs).toFixed(0)} ms`,
      `${(middle((one) => one.rssBytes) / 1e6).toFixed(0)} MB`,
    ]
  })
  return [
    `**${peerCount} leases in the store when flanneld starts, ${[...results.values()][0]?.length ?? 0} rounds, medians.** From the subnet file to the last route, as \`ip monitor\` in the host's namespace tells it; processor time and memory of flanneld after that, its start included.`,
    '',
    table(['', 'to the last route', 'least', 'start to file', 'CPU', 'memory'], rows),
    '',
    'flannel 0.9.1, recorded on a machine of this kind: vxlan 180 ms, host-gw 3.8 s. Floor 500 ms, aim 150 ms.',
  ].join('\n')
}

export type LeaseToRouteTimes = {
  /** For each lease, the time from sending the write until its route appeared. */
  readonly sinceSentMs: readonly number[]
  /** For each lease, the time from the store's response until its route appeared; 0 if the route came first. */
  readonly sinceWrittenMs: readonly number[]
}

/** Writes leases one by one, and times how soon each becomes a route. Returns the report as Markdown. */
export async function benchLeaseToRoute(rounds: number, { root, say }: BenchContext): Promise<string> {
  await using lab = await openLab(root, [1])
  await addPeerAddressRange(lab)
  await using watch = await watchRoutes(lab.host(1).network)
  const results = new Map<string, LeaseToRouteTimes>()
  for (const before of [0, peerCount]) {
    const seats = await seatsWith(lab, root, before)
    for (let round = 1; round <= rounds; round += 1) {
      for (const { backend, seat } of seats) {
        const name = `${backend}, ${before} peers before`
        const more = await followOneByOne({ lab, watch, seat, backend, before })
        const sofar = results.get(name) ?? { sinceSentMs: [], sinceWrittenMs: [] }
        results.set(name, {
          sinceSentMs: [...sofar.sinceSentMs, ...more.sinceSentMs],
          sinceWrittenMs: [...sofar.sinceWrittenMs, ...more.sinceWrittenMs],
        })
        say(
          `round ${round}, ${name}: ${median(more.sinceSentMs).toFixed(2)} ms, of these ${median(more.sinceWrittenMs).toFixed(2)} after the answer`,
        )
      }
    }
  }
  return leaseToRouteReport(results)
}

/** Renders the lease-to-route latencies for each backend and peer count, as Markdown. */
export function leaseToRouteReport(results: ReadonlyMap<string, LeaseToRouteTimes>): string {
  const rows = [...results].map(([name, { sinceSentMs, sinceWrittenMs }]) => [
    name,
    milliseconds(median(sinceSentMs)),
    milliseconds(late(sinceSentMs)),
    milliseconds(median(sinceWrittenMs)),
    milliseconds(late(sinceWrittenMs)),
  ])
  const [first] = results.values()
  return [
    `**From a peer's lease to the route in another host's kernel, ${first?.sinceSentMs.length ?? 0} leases one after the other.** Since the write was sent to the store (durable, on a new connection), and since its answer; the route as \`ip monitor\` in the host's namespace tells it.`,
    '',
    table(['', 'since sent, p50', 'p99', 'since answered, p50', 'p99'], rows),
    '',
    'flannel 0.9.1, recorded on a machine of this kind: 1.4 ms. Floor 20 ms, aim 5 ms.',
  ].join('\n')
}

const milliseconds = (ms: number): string => `${ms.toFixed(2)} ms`

const late = (values: readonly number[]): number =>
  values.toSorted((one, other) => one - other)[Math.floor(values.length * 0.99)] ?? Number.NaN

/** Creates a network with `count` leases for each backend. */
async function seatsWith(
  lab: OverlayLab,
  root: string,
  count: number,
): Promise<readonly { readonly backend: BackendName; readonly seat: FlanneldSetup }[]> {
  const seats: { readonly backend: BackendName; readonly seat: FlanneldSetup }[] = []
  for (const backend of backendNames) {
    const seat = await makeNetwork(lab, root, { name: `${backend}-${count}`, network: largeNetworkCidr, backend })
    const leases = Array.from({ length: count }, (_, at) => peerLease(seat.prefix, at + 1, backend))
    await writePeers(lab, leases)
    seats.push({ backend, seat })
  }
  return seats
}

type Follow = {
  readonly lab: OverlayLab
  readonly watch: RouteWatch
  readonly seat: FlanneldSetup
  readonly backend: BackendName
  /** How many leases are there at the start. */
  readonly before: number
}

/** The number of the first added peer: high enough that its subnet cannot collide with the one flanneld picks. */
const firstNewcomer = 3500
/** The number of initial leases that are not measured. */
const warmUp = 10

async function followOneByOne({ lab, watch, seat, backend, before }: Follow): Promise<LeaseToRouteTimes> {
  const [sinceSentMs, sinceWrittenMs]: [number[], number[]] = [[], []]
  const leases = Array.from({ length: eventsPerRound + warmUp }, (_, at) =>
    peerLease(seat.prefix, firstNewcomer + at, backend),
  )
  const all = before === 0 ? Promise.resolve(0) : watch.whenRoutes(before)
  const daemon = await startFlanneld(seat)
  try {
    await all
    for (const [at, { key, value, subnet }] of leases.entries()) {
      const routed = watch.whenRoute(subnet)
      const sentMs = performance.now()
      await lab.store.put(key, value, 86_400)
      const writtenMs = performance.now()
      const routedMs = await routed
      if (at < warmUp) continue
      sinceSentMs.push(routedMs - sentMs)
      sinceWrittenMs.push(Math.max(0, routedMs - writtenMs))
    }
    for (const { key } of leases) await lab.store.remove(key)
  } finally {
    await daemon.stop()
  }
  await cleanUp(seat)
  return { sinceSentMs, sinceWrittenMs }
}
