/**
 * The packet loop: device → peer table → socket, and socket → checks → device. Bursts are bounded, so that a new table
 * applies quickly. The thread blocks in `poll` as soon as it is idle; busy-polling for 20 or 100 rounds made a round
 * trip slower on two busy cores (200 and 400 µs against 150). Nothing is allocated per packet.
 *
 * Rules: docs/rules/flannel.md §7.1. In addition it uses longest-prefix match, checks senders, and drops truncated
 * packets.
 */
import { SyscallBufferArena } from './arena.ts'
import { decrementTimeToLive } from './checksum.ts'
import type { SharedTunnelCounters } from './counters.ts'
import { DatagramSender } from './datagram-sender.ts'
import { TunDeviceWriter } from './device-writer.ts'
import { packetDropReason, readIpDestination, readIpSource, readIpTotalLength } from './ip-packet.ts'
import {
  gsoType,
  isChecksumPartial,
  readChecksumOffset,
  readChecksumStart,
  readGsoSize,
  readGsoType,
  vnetHeaderBytes,
} from './offload.ts'
import { isPeerPublicIp, lookUpPeer, type PeerTable } from './peer-table.ts'
import { completePartialChecksum, ipAndTransportHeaderBytes, writeSegmentHeader } from './segment.ts'
import {
  EAGAIN,
  EINTR,
  iovecBytes,
  mmsghdrBytes,
  mmsghdrFieldOffsets,
  msgTruncFlag,
  pollErrorMask,
  pollfdBytes,
  pollIn,
  type Syscalls,
  sockaddrBytes,
  solUdp,
  udpGroSockopt,
  writeSocketAddress,
} from './syscalls.ts'
import { icmpUnreachableBytesMax, writeIcmpUnreachable } from './unreachable.ts'

export type DataPlaneOptions = {
  readonly device: number
  readonly socket: number
  /** An eventfd that the main thread writes to wake the loop for a new peer table or a stop request. */
  readonly wake: number
  /** The TUN device's IPv4 address, the source of ICMP "net unreachable" replies. */
  readonly address: number
  readonly isSenderChecked: boolean
  readonly isBundling: boolean
  readonly isUdpBundled: boolean
}

/** Requests from the main thread, checked between bursts. */
export type DataPlaneControl = {
  /** A counter that the main thread increments with each request (a new peer table, or stop). */
  readonly generation: () => number
  readonly isStopped: () => boolean
  /** The peer table that the main thread sent last. */
  readonly table: () => PeerTable
}

/** The largest read from the TUN device: the virtio-net header and a packet of 64 KiB. */
const readBytesMax = vnetHeaderBytes + 0x10000
const readAreaBytes = 8 * readBytesMax
/** The maximum number of device reads in one burst. A full buffer ends the burst earlier. */
const readsMax = 64
/** Outgoing datagrams are flushed at this many queued `sendmmsg` messages, so that the peer can start on them. */
const pendingMax = 16
const datagramsMax = 32
const datagramBytesMax = 0x10000
const datagramControlBytes = 64
const doNotWait = 0x40

export class DataPlane {
  readonly #system: Syscalls
  readonly #counters: SharedTunnelCounters
  readonly #options: DataPlaneOptions
  readonly #arena: SyscallBufferArena
  readonly #sender: DatagramSender
  readonly #writer: TunDeviceWriter
  readonly #readsMax: number
  readonly #datagramsMax: number
  readonly #readAt: number
  readonly #pollAt: number
  readonly #answerAt: number
  readonly #messagesAt: number
  readonly #namesAt: number
  readonly #controlsAt: number
  readonly #datagramsAt: number
  #table: PeerTable
  /** The peers' `sockaddr_in` array. The field prevents its garbage collection, since `sendmmsg` gets a raw pointer. */
  #peerAddresses = new Uint8Array(0)

  constructor(system: Syscalls, counters: SharedTunnelCounters, table: PeerTable, options: DataPlaneOptions) {
    const { device, socket, wake, isBundling, isUdpBundled } = options
    this.#system = system
    this.#counters = counters
    this.#options = options
    const bytes = new Uint8Array(datagramsMax * datagramBytesMax + readAreaBytes + 2 ** 19)
    const arena = new SyscallBufferArena(bytes, system.addressOf(bytes))
    this.#arena = arena
    this.#readsMax = isBundling ? readsMax : 1
    this.#datagramsMax = isBundling ? datagramsMax : 1
    this.#readAt = arena.take(readAreaBytes)
    this.#pollAt = arena.takePollEntries([device, socket, wake], pollIn)
    this.#answerAt = arena.take(icmpUnreachableBytesMax)
    this.#messagesAt = arena.take(datagramsMax * mmsghdrBytes)
    this.#namesAt = arena.take(datagramsMax * sockaddrBytes)
    this.#controlsAt = arena.take(datagramsMax * datagramControlBytes)
    const vectorsAt = arena.take(datagramsMax * iovecBytes)
    this.#datagramsAt = arena.take(datagramsMax * datagramBytesMax)
    for (let index = 0; index < datagramsMax; index += 1) {
      const message = this.#messagesAt + index * mmsghdrBytes
      const vector = vectorsAt + index * iovecBytes
      arena.setVector(vector, this.#datagramsAt + index * datagramBytesMax, datagramBytesMax)
      arena.setPointer(message + mmsghdrFieldOffsets.name, arena.base + this.#namesAt + index * sockaddrBytes)
      arena.setPointer(message + mmsghdrFieldOffsets.vectors, arena.base + vector)
      arena.view.setUint32(message + mmsghdrFieldOffsets.vectorCount, 1, true)
      arena.setPointer(
        message + mmsghdrFieldOffsets.control,
        arena.base + this.#controlsAt + index * datagramControlBytes,
      )
      this.#resetMessage(message)
    }

    this.#sender = new DatagramSender(system, arena, counters, socket, isBundling)
    this.#writer = new TunDeviceWriter(system, arena, counters, device, { isTcp: isBundling, isUdp: isUdpBundled })
    this.#table = table
    this.usePeers(table)
  }

  /** Switches to a new peer table, from the next packet on. */
  usePeers(table: PeerTable): void {
    const bytes = new Uint8Array(Math.max(1, table.publicIps.length) * sockaddrBytes)
    const view = new DataView(bytes.buffer)
    table.publicIps.forEach((address, peer) => {
      writeSocketAddress(view, peer * sockaddrBytes, address, table.ports[peer] ?? 0)
    })
    this.#table = table
    this.#peerAddresses = bytes
    this.#sender.usePeers(this.#system.addressOf(this.#peerAddresses))
  }

  /** Moves packets until it is stopped. Throws when the device is gone. */
  run(control: DataPlaneControl): void {
    const { view, base } = this.#arena
    // The last value of the main thread's request counter that was handled. 0, so that earlier requests count too.
    let seen = 0
    let isDeviceReady = true
    let isSocketReady = true
    for (;;) {
      const generation = control.generation()
      if (generation !== seen) {
        seen = generation
        if (control.isStopped()) return
        this.usePeers(control.table())
      }
      const isDeviceLeft: boolean = isDeviceReady && this.readDevice()
      const isSocketLeft: boolean = isSocketReady && this.readSocket()
      if (isDeviceLeft && isSocketLeft) continue
      const found = this.#system.poll(base + this.#pollAt, 3, isDeviceLeft || isSocketLeft ? 0 : -1)
      if (found < 0 && this.#system.errno() !== EINTR) throw new Error(`poll: error ${this.#system.errno()}`)
      const events = (index: number): number =>
        found > 0 ? view.getUint16(this.#pollAt + index * pollfdBytes + 6, true) : 0
      if ((events(0) & pollErrorMask) !== 0) throw new Error('the device is gone')
      isDeviceReady = isDeviceLeft || events(0) !== 0
      isSocketReady = isSocketLeft || events(1) !== 0
      if (events(2) !== 0) this.#system.read(this.#options.wake, base + this.#answerAt, 8)
    }
  }

  /** Moves one burst of packets from the device to the peers. @returns whether more may be waiting */
  readDevice(): boolean {
    const { base } = this.#arena
    const areaEnd = this.#readAt + readAreaBytes
    // Skip two bytes, so that the IP header after the 10-byte virtio-net header is aligned to four bytes.
    let at = this.#readAt + 2
    for (let reads = 0; reads < this.#readsMax && at + readBytesMax <= areaEnd; reads += 1) {
      const bytes = this.#system.read(this.#options.device, base + at, readBytesMax)
      if (bytes < 0) {
        const errno = this.#system.errno()
        if (errno === EINTR) continue
        this.#sender.flush()
        if (errno === EAGAIN) return false
        throw new Error(`reading the device: error ${errno}`)
      }
      this.#counters.add('deviceReads', 1)
      this.#send(at, bytes)
      if (this.#sender.pending >= pendingMax) {
        this.#sender.flush()
        at = this.#readAt + 2
      } else at += (bytes + 3) & ~3
    }
    this.#sender.flush()
    return true
  }

  /** Moves one burst of packets from the peers to the device. @returns whether more may be waiting */
  readSocket(): boolean {
    const { view, base } = this.#arena
    const { socket } = this.#options
    const wanted = this.#datagramsMax
    const count = this.#system.recvmmsg(socket, base + this.#messagesAt, wanted, doNotWait, 0)
    if (count <= 0) return false
    this.#counters.add('socketReads', 1)
    for (let index = 0; index < count; index += 1) {
      const message = this.#messagesAt + index * mmsghdrBytes
      const at = this.#datagramsAt + index * datagramBytesMax
      const bytes = view.getUint32(message + mmsghdrFieldOffsets.moved, true)
      if ((view.getUint32(message + mmsghdrFieldOffsets.flags, true) & msgTruncFlag) !== 0) {
        this.#counters.drop('truncated')
      } else {
        const sender = view.getUint32(this.#namesAt + index * sockaddrBytes + 4)
        const size = this.#gatheredSize(index, message) || bytes
        // With UDP_GRO, all datagrams of a message have one size, except that the last may be shorter. An empty
        // datagram counts, too.
        let offset = 0
        do {
          this.#receive(at + offset, Math.min(size, bytes - offset), sender)
          offset += size
        } while (offset < bytes)
      }
      this.#resetMessage(message)
    }
    this.#writer.flush()
    return count === wanted
  }

  #send(offloadAt: number, readBytes: number): void {
    const { view } = this.#arena
    const at = offloadAt + vnetHeaderBytes
    const problem = packetDropReason(view, at, readBytes - vnetHeaderBytes)
    if (problem !== undefined) return void this.#counters.drop(problem)
    const peer = lookUpPeer(this.#table, readIpDestination(view, at))
    if (peer < 0) return void this.#answerUnreachable(at)
    if (!decrementTimeToLive(view, at)) return void this.#counters.drop('ttl-expired')
    const kind = readGsoType(view, offloadAt)
    if (kind === gsoType.none) {
      const isComplete =
        !isChecksumPartial(view, offloadAt) ||
        completePartialChecksum(view, at, readChecksumStart(view, offloadAt), readChecksumOffset(view, offloadAt))
      if (isComplete) this.#sender.add(peer, at, readIpTotalLength(view, at), 0, 0)
      else this.#counters.drop('truncated')
      return
    }
    const headerBytes = ipAndTransportHeaderBytes(view, at)
    const segmentBytes = readGsoSize(view, offloadAt)
    if (headerBytes === 0 || segmentBytes === 0 || (kind !== gsoType.tcp && kind !== gsoType.udp)) {
      this.#counters.drop('not-ipv4')
      return
    }
    const payloadBytes = readIpTotalLength(view, at) - headerBytes
    for (let payloadAt = 0; payloadAt < payloadBytes; payloadAt += segmentBytes) {
      const slot = this.#sender.headerSlot()
      const size = writeSegmentHeader(view, slot, view, at, headerBytes, segmentBytes, payloadAt)
      this.#sender.add(peer, slot, headerBytes, at + headerBytes + payloadAt, size)
    }
  }

  #receive(at: number, bytes: number, sender: number): void {
    const { view } = this.#arena
    const problem = packetDropReason(view, at, bytes)
    if (problem !== undefined) return void this.#counters.drop(problem)
    if (this.#options.isSenderChecked) {
      const peer = lookUpPeer(this.#table, readIpSource(view, at))
      if (peer < 0 || this.#table.publicIps[peer] !== sender) {
        this.#counters.drop(isPeerPublicIp(this.#table, sender) ? 'foreign-source' : 'unknown-sender')
        return
      }
    }
    if (decrementTimeToLive(view, at)) this.#writer.add(at)
    else this.#counters.drop('ttl-expired')
  }

  #answerUnreachable(at: number): void {
    const { view } = this.#arena
    this.#counters.drop('no-route')
    const bytes = writeIcmpUnreachable(view, this.#answerAt, view, at, this.#options.address)
    if (bytes > 0 && this.#writer.writeAlone(this.#answerAt, bytes)) this.#counters.add('unreachableAnswers', 1)
  }

  /** The UDP_GRO segment size of a message; 0 if it holds a single datagram. */
  #gatheredSize(index: number, message: number): number {
    const { view } = this.#arena
    if (view.getUint32(message + mmsghdrFieldOffsets.controlBytes, true) < 20) return 0
    const control = this.#controlsAt + index * datagramControlBytes
    const isSize = view.getUint32(control + 8, true) === solUdp && view.getUint32(control + 12, true) === udpGroSockopt
    return isSize ? view.getUint32(control + 16, true) : 0
  }

  #resetMessage(message: number): void {
    const { view } = this.#arena
    view.setUint32(message + mmsghdrFieldOffsets.nameBytes, sockaddrBytes, true)
    view.setUint32(message + mmsghdrFieldOffsets.controlBytes, datagramControlBytes, true)
    view.setUint32(message + mmsghdrFieldOffsets.flags, 0, true)
  }
}
