/** The tunnel's counters, in shared memory: the worker thread writes them and the main thread reads them. */
import type { UdpTunnelCounters, UdpTunnelDropReason } from '@cluster/net-state'

const places = {
  sentPackets: 0,
  sentBytes: 1,
  receivedPackets: 2,
  receivedBytes: 3,
  unreachableAnswers: 4,
  deviceReads: 5,
  deviceWrites: 6,
  socketReads: 7,
  socketWrites: 8,
} as const

const dropPlaces: Readonly<Record<UdpTunnelDropReason, number>> = {
  truncated: 9,
  'not-ipv4': 10,
  'ttl-expired': 11,
  'no-route': 12,
  'unknown-sender': 13,
  'foreign-source': 14,
  'queue-full': 15,
  refused: 16,
}

/** The tunnel's packet counters in shared memory, as aligned doubles, which all supported CPUs write atomically. */
export class SharedTunnelCounters {
  readonly memory: SharedArrayBuffer
  readonly #values: Float64Array

  constructor(memory = new SharedArrayBuffer(17 * 8)) {
    this.memory = memory
    this.#values = new Float64Array(memory)
  }

  add(name: keyof typeof places, count: number): void {
    this.#add(places[name], count)
  }

  drop(reason: UdpTunnelDropReason, count = 1): void {
    this.#add(dropPlaces[reason], count)
  }

  read(): UdpTunnelCounters {
    return { ...this.#readAll(places), drops: this.#readAll(dropPlaces) }
  }

  #readAll<Name extends string>(table: Readonly<Record<Name, number>>): Record<Name, number> {
    const entries = Object.entries<number>(table).map(([name, place]) => [name, this.#values[place] ?? 0])
    return Object.fromEntries(entries)
  }

  #add(place: number, count: number): void {
    this.#values[place] = (this.#values[place] ?? 0) + count
  }
}
