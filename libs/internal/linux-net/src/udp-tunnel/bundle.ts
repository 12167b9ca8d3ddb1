/**
 * Receive offload (GRO) in user space: merges consecutive packets of one TCP or UDP flow into a bundle of up to 64 KiB,
 * which the kernel handles as one packet. Packets are merged only if `segment.ts` would split the bundle into exactly
 * the same ones.
 */
import { checksumFromSum, foldSum, pseudoHeaderSum, sumWords } from './checksum.ts'
import {
  protocolTcp,
  protocolUdp,
  readIpFragmentField,
  readIpHeaderLength,
  readIpProtocol,
  readIpTotalLength,
} from './ip-packet.ts'
import { gsoType, writeGsoHeader } from './offload.ts'
import { ipAndTransportHeaderBytes, isTransportChecksumValid } from './segment.ts'

const tcpAcknowledge = 0x10
const tcpPush = 0x08
const doNotFragment = 0x4000
/** The kernel accepts a UDP GSO packet of at most this many segments (UDP_MAX_SEGMENTS before Linux 6.9). */
export const gsoSegmentsMax = 64
const totalBytesMax = 0xffff

/** Merges consecutive packets of one flow into a large GRO packet. One instance is reused, to avoid allocations. */
export class GroCoalescer {
  readonly #view: DataView
  #isUdpTaken: boolean
  #firstAt = 0
  #headerBytes = 0
  #protocol = 0
  #segmentBytes = 0
  #payloadBytes = 0
  #lastPayloadBytes = 0
  #isClosed = true
  #isFirstChecked = false
  #lastFlags = 0
  packets = 0

  /** @param isUdpTaken whether the kernel accepts merged (GSO) UDP packets on a TUN device (Linux 6.2 and later) */
  constructor(view: DataView, isUdpTaken: boolean) {
    this.#view = view
    this.#isUdpTaken = isUdpTaken
  }

  get headerBytes(): number {
    return this.#headerBytes
  }

  /** Stops merging UDP packets, after the kernel rejected a merged (GSO) UDP packet. */
  refuseUdp(): void {
    this.#isUdpTaken = false
  }

  get isUdp(): boolean {
    return this.#protocol === protocolUdp
  }

  /** Starts a new merged (GRO) packet, with the packet at offset `at` as its first segment. */
  begin(at: number): void {
    const view = this.#view
    this.packets = 1
    this.#firstAt = at
    this.#isFirstChecked = false
    this.#protocol = readIpProtocol(view, at)
    const isTaken = this.#protocol === protocolTcp || (this.#protocol === protocolUdp && this.#isUdpTaken)
    const isPlain = readIpHeaderLength(view, at) === 20 && (readIpFragmentField(view, at) & ~doNotFragment) === 0
    this.#headerBytes = isTaken && isPlain ? ipAndTransportHeaderBytes(view, at) : 0
    this.#segmentBytes = readIpTotalLength(view, at) - this.#headerBytes
    this.#payloadBytes = this.#segmentBytes
    this.#lastPayloadBytes = this.#segmentBytes
    this.#isClosed = this.#headerBytes === 0 || this.#segmentBytes === 0 || !this.#hasPlainTransport(at)
    if (!this.#isClosed && this.#protocol === protocolTcp) this.#note(view.getUint8(at + 33))
  }

  /** Merges the packet at offset `at` into the current GRO packet; false if it is not the next one of the same flow. */
  append(at: number): boolean {
    const view = this.#view
    if (this.#isClosed || this.packets === gsoSegmentsMax || !this.#continues(at)) return false
    // The kernel does not verify the checksums of a merged (GRO) packet, so a corrupted packet must not be merged.
    if (!this.#isFirstChecked) {
      this.#isFirstChecked = true
      if (!this.#isSound(this.#firstAt)) {
        this.#isClosed = true
        return false
      }
    }
    if (!this.#isSound(at)) return false
    const payloadBytes = readIpTotalLength(view, at) - this.#headerBytes
    this.packets += 1
    this.#payloadBytes += payloadBytes
    this.#lastPayloadBytes = payloadBytes
    if (payloadBytes < this.#segmentBytes) this.#isClosed = true
    if (this.#protocol === protocolTcp) this.#note(view.getUint8(at + 33))
    return true
  }

  /** The payload size of the packet that was merged last. */
  get lastPayloadBytes(): number {
    return this.#lastPayloadBytes
  }

  /** Writes the headers of a GRO packet of two or more segments: first virtio-net, then IP, then TCP or UDP. */
  writeHeader(target: DataView, targetAt: number): void {
    const view = this.#view
    const headerBytes = this.#headerBytes
    const at = targetAt + 10
    const isTcp = this.#protocol === protocolTcp
    const kind = isTcp ? gsoType.tcp : gsoType.udp
    writeGsoHeader(target, targetAt, kind, headerBytes, this.#segmentBytes, 20, isTcp ? 16 : 6)
    for (let offset = 0; offset < headerBytes; offset += 4) {
      target.setUint32(at + offset, view.getUint32(this.#firstAt + offset))
    }
    target.setUint16(at + 2, headerBytes + this.#payloadBytes)
    target.setUint16(at + 10, 0)
    target.setUint16(at + 10, checksumFromSum(sumWords(target, at, at + 20)))
    const transportBytes = headerBytes - 20 + this.#payloadBytes
    const openSum = foldSum(pseudoHeaderSum(target, at, this.#protocol, transportBytes))
    if (isTcp) {
      target.setUint8(at + 33, this.#lastFlags)
      target.setUint16(at + 36, openSum)
    } else {
      target.setUint16(at + 24, transportBytes)
      target.setUint16(at + 26, openSum)
    }
  }

  #note(flags: number): void {
    this.#lastFlags = flags
    if ((flags & tcpPush) !== 0) this.#isClosed = true
  }

  #hasPlainTransport(at: number): boolean {
    if (this.#protocol === protocolUdp) return this.#view.getUint16(at + 24) === readIpTotalLength(this.#view, at) - 20
    return (this.#view.getUint8(at + 33) & ~tcpPush) === tcpAcknowledge && (this.#view.getUint8(at + 32) & 0x0f) === 0
  }

  #continues(at: number): boolean {
    const view = this.#view
    const first = this.#firstAt
    // To merge, IP version, header length, TOS, flags, TTL, protocol, addresses and ports must equal the first's.
    if (view.getUint16(at) !== view.getUint16(first)) return false
    if (view.getUint16(at + 6) !== view.getUint16(first + 6)) return false
    if (view.getUint16(at + 8) !== view.getUint16(first + 8)) return false
    if (view.getUint32(at + 12) !== view.getUint32(first + 12)) return false
    if (view.getUint32(at + 16) !== view.getUint32(first + 16)) return false
    if (ipAndTransportHeaderBytes(view, at) !== this.#headerBytes || !this.#hasPlainTransport(at)) return false
    if (view.getUint32(at + 20) !== view.getUint32(first + 20)) return false
    const payloadBytes = readIpTotalLength(view, at) - this.#headerBytes
    if (payloadBytes === 0 || payloadBytes > this.#segmentBytes) return false
    if (this.#headerBytes + this.#payloadBytes + payloadBytes > totalBytesMax) return false
    if (view.getUint16(at + 4) !== ((view.getUint16(first + 4) + this.packets) & 0xffff)) return false
    if (this.#protocol === protocolUdp) return true
    if (view.getUint32(at + 24) !== (view.getUint32(first + 24) + this.#payloadBytes) >>> 0) return false
    // These TCP fields must be equal too: acknowledgement number, header length, window, urgent pointer and options.
    if (view.getUint32(at + 28) !== view.getUint32(first + 28)) return false
    if (view.getUint8(at + 32) !== view.getUint8(first + 32)) return false
    if (view.getUint16(at + 34) !== view.getUint16(first + 34)) return false
    if (view.getUint16(at + 38) !== view.getUint16(first + 38)) return false
    for (let offset = 40; offset < this.#headerBytes; offset += 4) {
      if (view.getUint32(at + offset) !== view.getUint32(first + offset)) return false
    }
    return true
  }

  #isSound(at: number): boolean {
    return foldSum(sumWords(this.#view, at, at + 20)) === 0xffff && isTransportChecksumValid(this.#view, at)
  }
}
