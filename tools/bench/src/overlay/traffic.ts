/** Measures a link between two machines: TCP throughput, round-trip time, and CPU cost. */
import { median } from '../statistics.ts'
import type { MachineProcess } from './machine-process.ts'

/** The first machine is the client; the second sends the stream. */
export type TrafficEndpoints = {
  readonly first: Pick<MachineProcess, 'ask'>
  readonly second: Pick<MachineProcess, 'ask'>
}

/** The results of one round. */
export type TrafficResult = {
  readonly bytesPerSecond: number
  /** The median round-trip time, in microseconds. */
  readonly roundTrip: number
  /** The p99 round-trip time, in microseconds. */
  readonly late: number
  /** Processor time of both ends, in milliseconds per gigabyte. */
  readonly cpu: number
}

export type TrafficOptions = {
  /** The address at which the first machine reaches the second. */
  readonly address: string
  readonly seconds: number
  readonly roundTrips: number
}

/** Measures round trips, and a stream from the second machine to the first. */
export async function measureTraffic(
  { first, second }: TrafficEndpoints,
  { address, seconds, roundTrips: count }: TrafficOptions,
): Promise<TrafficResult> {
  const { port = 0 } = await second.ask({ do: 'listen', address })
  const { roundTrips = [] } = await first.ask({ do: 'round-trips', address, port, count })
  const before = await processorMs(first, second)
  const { bytesPerSecond = 0, bytes = 0 } = await first.ask({ do: 'stream', address, port, seconds })
  const cpu = ((await processorMs(first, second)) - before) / (bytes / 1e9)
  const ascending = roundTrips.toSorted((one, other) => one - other)
  return {
    bytesPerSecond,
    roundTrip: median(roundTrips),
    late: ascending[Math.floor(ascending.length * 0.99)] ?? 0,
    cpu,
  }
}

export const formatGigabits = (bytesPerSecond: number): string => ((bytesPerSecond * 8) / 1e9).toFixed(2)

async function processorMs(...ends: readonly Pick<MachineProcess, 'ask'>[]): Promise<number> {
  let sum = 0
  for (const end of ends) sum += (await end.ask({ do: 'processor-time' })).processorMs ?? 0
  return sum
}
