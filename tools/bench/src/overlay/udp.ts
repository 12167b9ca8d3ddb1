/**
 * Claim: the udp backend has at least twice the throughput of flannel's. On similar hardware, flannel reached 3.4% of
 * the bare link and a round trip of 250 µs, with one system call per packet. One run compares the bare link, our
 * tunnel, and our tunnel limited to one system call per packet.
 */
import { join } from 'node:path'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { type TwoMachines, vethAddresses } from './namespaces.ts'
import { formatGigabits, measureTraffic, type TrafficResult } from './traffic.ts'

export type UdpOptions = { readonly rounds: number; readonly seconds: number }

const contenders = ['bare link', 'udp', 'udp, one call per packet'] as const
const roundTripCount = 2000

/** Measures the bare link and both tunnel modes in interleaved rounds; returns the report as Markdown. */
export async function benchUdp(
  { rounds, seconds }: UdpOptions,
  machines: TwoMachines,
  { root, say }: BenchContext,
): Promise<string> {
  const through = (address: string): Promise<TrafficResult> =>
    measureTraffic(machines, { address, seconds, roundTrips: roundTripCount })
  const results = contenders.map((): TrafficResult[] => [])
  for (let round = 1; round <= rounds; round += 1) {
    for (const [index, name] of contenders.entries()) {
      const measured =
        index === 0
          ? await through(vethAddresses[1])
          : await throughTunnel(root, machines, index === 1, () => through('10.5.2.0'))
      results[index]?.push(measured)
      const { bytesPerSecond, roundTrip } = measured
      say(`round ${round}, ${name}: ${formatGigabits(bytesPerSecond)} Gbit/s, ${roundTrip.toFixed(0)} µs`)
    }
  }
  return udpReport(results, rounds, seconds)
}

/** Renders the report as Markdown. `results` has one list per entry of `contenders`, the bare link first. */
export function udpReport(results: readonly (readonly TrafficResult[])[], rounds: number, seconds: number): string {
  const middle = (measured: readonly TrafficResult[], of: (one: TrafficResult) => number): number =>
    median(measured.map(of))
  const bare = middle(results[0] ?? [], (one) => one.bytesPerSecond)
  const rows = results.map((measured, index) => {
    const speed = middle(measured, (one) => one.bytesPerSecond)
    return [
      contenders[index] ?? '',
      formatGigabits(speed),
      `${((100 * speed) / bare).toFixed(1)}%`,
      `${middle(measured, (one) => one.roundTrip).toFixed(0)} µs`,
      `${middle(measured, (one) => one.late).toFixed(0)} µs`,
      middle(measured, (one) => one.cpu).toFixed(0),
    ]
  })
  return [
    `**Two network namespaces and a wire between them, ${rounds} rounds of ${seconds} s, medians.** One TCP stream of a program of ours, and ${roundTripCount} round trips of one byte on one connection; processor time is that of both ends and both tunnels together.`,
    '',
    table(['', 'Gbit/s', 'of the bare link', 'round trip p50', 'p99', 'CPU ms per GB'], rows),
    '',
    "flannel's own proxy, recorded on a machine of this kind: 3.4% of the bare link, round trip 250 µs.",
  ].join('\n')
}

async function throughTunnel(
  root: string,
  { first, second }: TwoMachines,
  isBundling: boolean,
  use: () => Promise<TrafficResult>,
): Promise<TrafficResult> {
  const workerFile = join(root, 'apps/flanneld/dist/flanneld-udp-worker.cjs')
  const sides = [
    { machine: first, own: 1, other: 2 },
    { machine: second, own: 2, other: 1 },
  ]
  for (const { machine, own, other } of sides) {
    const options = {
      address: `10.5.${own}.0`,
      bind: { address: `10.78.0.${own}`, port: 8285 },
      peers: [{ subnet: `10.5.${other}.0/24`, publicIp: `10.78.0.${other}` }],
      isBundling,
      workerFile,
    }
    const { device = '' } = await machine.ask({ do: 'open-tunnel', options })
    machine.ip(`addr add 10.5.${own}.0/16 dev ${device}`)
    machine.ip(`link set ${device} mtu 1472 up`)
  }
  try {
    return await use()
  } finally {
    for (const { machine } of sides) await machine.ask({ do: 'close-tunnel' })
  }
}
