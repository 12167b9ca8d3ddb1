/** Writes received packets to the TUN device, merging consecutive packets of a flow into one large packet (GRO). */
import { iovecOffset, type SyscallBufferArena } from './arena.ts'
import { GroCoalescer, gsoSegmentsMax } from './bundle.ts'
import type { SharedTunnelCounters } from './counters.ts'
import { readIpTotalLength } from './ip-packet.ts'
import { vnetHeaderBytes } from './offload.ts'
import { EAGAIN, EINTR, EINVAL, pollOut, type Syscalls } from './syscalls.ts'

const waitsMax = 4
const waitMs = 1

export class TunDeviceWriter {
  readonly #system: Syscalls
  readonly #arena: SyscallBufferArena
  readonly #counters: SharedTunnelCounters
  readonly #device: number
  readonly #isBundling: boolean
  readonly #bundle: GroCoalescer
  readonly #vectorsAt: number
  readonly #plainAt: number
  readonly #headerAt: number
  readonly #pollAt: number
  readonly #packets = new Float64Array(gsoSegmentsMax)
  #waits = 0

  constructor(
    system: Syscalls,
    arena: SyscallBufferArena,
    counters: SharedTunnelCounters,
    device: number,
    bundling: { readonly isTcp: boolean; readonly isUdp: boolean },
  ) {
    this.#system = system
    this.#arena = arena
    this.#counters = counters
    this.#device = device
    this.#isBundling = bundling.isTcp
    this.#bundle = new GroCoalescer(arena.view, bundling.isUdp)
    this.#vectorsAt = arena.take((gsoSegmentsMax + 2) * 16)
    this.#plainAt = arena.take(vnetHeaderBytes)
    this.#headerAt = arena.take(vnetHeaderBytes + 128)
    this.#pollAt = arena.takePollEntries([device], pollOut)
  }

  /** Queues the packet at offset `at`. It is not copied, so its buffer must not be reused until `flush`. */
  add(at: number): void {
    const bundle = this.#bundle
    if (bundle.packets > 0) {
      if (this.#isBundling && bundle.append(at)) {
        this.#packets[bundle.packets - 1] = at
        const payloadAt = at + bundle.headerBytes
        this.#arena.setVector(iovecOffset(this.#vectorsAt, bundle.packets), payloadAt, bundle.lastPayloadBytes)
        return
      }
      this.#write()
    }
    bundle.begin(at)
    this.#packets[0] = at
  }

  /** Writes the pending merged (GRO) packet to the TUN device, and resets the allowance of waits for a full queue. */
  flush(): void {
    if (this.#bundle.packets > 0) this.#write()
    this.#waits = 0
  }

  /** Writes one packet to the TUN device at once, without merging it with pending packets. */
  writeAlone(at: number, bytes: number): boolean {
    this.#arena.setVector(this.#vectorsAt, this.#plainAt, vnetHeaderBytes)
    this.#arena.setVector(iovecOffset(this.#vectorsAt, 1), at, bytes)
    return this.#writeVectors(2, 1) === 0
  }

  #write(): void {
    const arena = this.#arena
    const bundle = this.#bundle
    const count = bundle.packets
    bundle.packets = 0
    const first = this.#packets[0] ?? 0
    if (count === 1) return void this.#writePacket(first)
    bundle.writeHeader(arena.view, this.#headerAt)
    arena.setVector(this.#vectorsAt, this.#headerAt, vnetHeaderBytes + bundle.headerBytes)
    const payloadAt = first + bundle.headerBytes
    arena.setVector(
      iovecOffset(this.#vectorsAt, 1),
      payloadAt,
      readIpTotalLength(arena.view, first) - bundle.headerBytes,
    )
    const errno = this.#writeVectors(count + 1, 0)
    if (errno === 0) {
      let bytes = 0
      for (let index = 0; index < count; index += 1) bytes += readIpTotalLength(arena.view, this.#packets[index] ?? 0)
      this.#countReceived(count, bytes)
    } else if (errno === EINVAL) {
      // The kernel rejected the merged (GSO) packet although it announced support, so write its segments one by one.
      if (bundle.isUdp) bundle.refuseUdp()
      for (let index = 0; index < count; index += 1) this.#writePacket(this.#packets[index] ?? 0)
    } else this.#counters.drop(errno === EAGAIN ? 'queue-full' : 'refused', count)
  }

  #writePacket(at: number): void {
    const bytes = readIpTotalLength(this.#arena.view, at)
    if (this.writeAlone(at, bytes)) this.#countReceived(1, bytes)
  }

  /** @returns 0, or the errno; on an error, `dropped` packets are counted as drops */
  #writeVectors(vectors: number, dropped: number): number {
    for (;;) {
      const written = this.#system.writev(this.#device, this.#arena.base + this.#vectorsAt, vectors)
      this.#counters.add('deviceWrites', 1)
      if (written >= 0) return 0
      const errno = this.#system.errno()
      if (errno === EINTR) continue
      if (errno === EAGAIN && this.#waits < waitsMax) {
        this.#waits += 1
        this.#system.poll(this.#arena.base + this.#pollAt, 1, waitMs)
        continue
      }
      if (dropped > 0) this.#counters.drop(errno === EAGAIN ? 'queue-full' : 'refused', dropped)
      return errno
    }
  }

  #countReceived(packets: number, bytes: number): void {
    this.#counters.add('receivedPackets', packets)
    this.#counters.add('receivedBytes', bytes)
  }
}
