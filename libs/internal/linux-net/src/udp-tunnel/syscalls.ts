/**
 * The tunnel's system calls, through FFI into libc, because Node has neither TUN devices nor `recvmmsg`. Pointers are
 * plain numbers, since a user-space address fits a double: a call takes 0.6 µs that way and 1.1 µs with a buffer.
 * Constants and layouts are those of 64-bit little-endian Linux.
 */
import { constants } from 'node:os'
import { LinuxNetError, type LinuxNetErrorCode } from '../errors.ts'

export const { EAGAIN, EINTR, EINVAL, EIO, EMSGSIZE, EOPNOTSUPP } = constants.errno

/** The size of `struct mmsghdr`, and the offsets of its fields. */
export const mmsghdrBytes = 64
export const mmsghdrFieldOffsets = {
  name: 0,
  nameBytes: 8,
  vectors: 16,
  vectorCount: 24,
  control: 32,
  controlBytes: 40,
  flags: 48,
  /** `msg_len`: the number of bytes sent or received. */
  moved: 56,
} as const
/** The size of `struct iovec`: pointer, then length. */
export const iovecBytes = 16
/** The size of `struct sockaddr_in`: family, port, address. */
export const sockaddrBytes = 16
export const familyIpv4 = 2
/** The padded size of a `struct cmsghdr` with one integer. */
export const cmsgSpaceBytes = 24
export const solUdp = 17
export const udpSegmentSockopt = 103
export const udpGroSockopt = 104
export const msgTruncFlag = 0x20
export const pollIn = 1
export const pollOut = 4
export const pollErrorMask = 0x38
/** The size of `struct pollfd`: `fd`, `events`, `revents`. */
export const pollfdBytes = 8

/** The system calls of the data plane. Pointers and lengths are numbers. A failed call returns -1 and sets `errno`. */
export type Syscalls = {
  readonly errno: () => number
  readonly addressOf: (bytes: Uint8Array) => number
  readonly read: (descriptor: number, pointer: number, bytes: number) => number
  readonly writev: (descriptor: number, vectors: number, count: number) => number
  readonly poll: (entries: number, count: number, timeoutMs: number) => number
  readonly recvmmsg: (descriptor: number, messages: number, count: number, flags: number, timeout: number) => number
  readonly sendmmsg: (descriptor: number, messages: number, count: number, flags: number) => number
}

/** The data plane's system calls, plus those that open its descriptors. */
export type TunnelSyscalls = Syscalls & {
  /** Creates an eventfd. */
  readonly createWake: () => number
  readonly openDevice: (name: string, isBundling: boolean) => TunDevice
  readonly openSocket: (address: number, port: number, isBundling: boolean) => { descriptor: number; port: number }
  readonly close: (descriptor: number) => void
}

export type TunDevice = {
  readonly descriptor: number
  readonly name: string
  /** Whether the TUN device supports UDP segmentation offload (Linux 6.2 and later). */
  readonly isUdpBundled: boolean
}

const architectures = ['x64', 'arm64', 'riscv64', 'loong64']

const openReadWrite = 0x2
const openNonBlocking = 0x800
const openCloseOnExec = 0x80000
const setInterface = 0x400454ca
const setOffload = 0x400454d0
/** IFF_TUN, IFF_NO_PI, IFF_VNET_HDR. */
const deviceFlags = 0x1 | 0x1000 | 0x4000
/** TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO_ECN. */
const offloadTcp = 0x1 | 0x2 | 0x8
/** TUN_F_USO4, TUN_F_USO6: the kernel enables UDP segmentation offload only if both are set. */
const offloadUdp = 0x20 | 0x40
const socketDatagram = 2
const levelSocket = 1
const sendBufferForced = 32
const receiveBufferForced = 33
const socketBufferBytes = 4 * 2 ** 20

/**
 * Loads the C library's functions.
 * @throws LinuxNetError `linux-net/ffi-unavailable` on an unsupported CPU architecture, or if koffi does not load
 */
export async function loadSyscalls(): Promise<TunnelSyscalls> {
  if (!architectures.includes(process.arch)) {
    throw unavailable(
      `the udp tunnel knows the kernel's structures on ${architectures.join(', ')}, not ${process.arch}`,
    )
  }
  const koffi = await import('koffi').catch((cause: unknown) => {
    throw unavailable('the FFI library (koffi) cannot be loaded', cause)
  })
  const library = koffi.load(null)
  const declare = (prototype: string): ((...args: (number | string)[]) => number) => library.func(prototype)
  const open = declare('int open(const char *path, int flags)')
  const close = declare('int close(int descriptor)')
  const control = declare('int ioctl(int descriptor, uint64_t request, uint64_t argument)')
  const eventfd = declare('int eventfd(unsigned int value, int flags)')
  const socket = declare('int socket(int family, int type, int protocol)')
  const bind = declare('int bind(int descriptor, uint64_t address, unsigned int bytes)')
  const nameOf = declare('int getsockname(int descriptor, uint64_t address, uint64_t bytes)')
  const setOption = declare('int setsockopt(int descriptor, int level, int option, uint64_t value, unsigned int bytes)')
  const addressOf = (bytes: Uint8Array): number => Number(koffi.address(bytes))

  const failure = (code: LinuxNetErrorCode, what: string, hint: string): LinuxNetError => {
    const number = koffi.errno()
    const name = Object.entries(constants.errno).find(([, value]) => value === number)?.[0] ?? `error ${number}`
    return new LinuxNetError(code, `${what}: ${name}`, { hint })
  }
  // Scratch memory for integer arguments. The closures below keep it alive.
  const number = new Int32Array(1)
  const numberAddress = Number(koffi.address(number))
  const addressOfNumber = (value: number): number => {
    number[0] = value
    return numberAddress
  }

  return {
    errno: () => koffi.errno(),
    addressOf,
    read: declare('int64_t read(int descriptor, uint64_t bytes, uint64_t count)'),
    writev: declare('int64_t writev(int descriptor, uint64_t vectors, int count)'),
    poll: declare('int poll(uint64_t entries, uint64_t count, int timeout)'),
    recvmmsg: declare('int recvmmsg(int descriptor, uint64_t messages, unsigned int n, int flags, uint64_t timeout)'),
    sendmmsg: declare('int sendmmsg(int descriptor, uint64_t messages, unsigned int n, int flags)'),
    close: (descriptor) => void close(descriptor),
    createWake: () => {
      const descriptor = eventfd(0, openNonBlocking | openCloseOnExec)
      if (descriptor < 0) throw failure('linux-net/tun-unavailable', 'eventfd', 'raise the limit of open files')
      return descriptor
    },
    openDevice: (name, isBundling) => {
      const descriptor = open('/dev/net/tun', openReadWrite | openNonBlocking | openCloseOnExec)
      const hint = 'load the module tun, give the process CAP_NET_ADMIN and access to /dev/net/tun'
      if (descriptor < 0) throw failure('linux-net/tun-unavailable', 'cannot open /dev/net/tun', hint)
      const request = new Uint8Array(40)
      new TextEncoder().encodeInto(name.slice(0, 15), request)
      new DataView(request.buffer).setUint16(16, deviceFlags, true)
      if (control(descriptor, setInterface, addressOf(request)) < 0) {
        const error = failure('linux-net/tun-unavailable', `cannot make the TUN device ${name}`, hint)
        close(descriptor)
        throw error
      }
      const end = request.indexOf(0)
      let isUdpBundled = false
      if (isBundling) {
        isUdpBundled = control(descriptor, setOffload, offloadTcp | offloadUdp) === 0
        if (!isUdpBundled) control(descriptor, setOffload, offloadTcp)
      }
      return { descriptor, name: new TextDecoder().decode(request.subarray(0, Math.min(end, 16))), isUdpBundled }
    },
    openSocket: (address, port, isBundling) => {
      const hint = 'choose another port for all machines of the network, or stop what listens there'
      const descriptor = socket(familyIpv4, socketDatagram | openNonBlocking | openCloseOnExec, 0)
      if (descriptor < 0) throw failure('linux-net/udp-socket', 'cannot open a UDP socket', hint)
      // Large socket buffers absorb packets while the thread is not scheduled. If refused, the default size stays.
      for (const option of [sendBufferForced, receiveBufferForced]) {
        setOption(descriptor, levelSocket, option, addressOfNumber(socketBufferBytes), 4)
      }
      if (isBundling) setOption(descriptor, solUdp, udpGroSockopt, addressOfNumber(1), 4)
      const bytes = new Uint8Array(sockaddrBytes)
      const view = new DataView(bytes.buffer)
      writeSocketAddress(view, 0, address, port)
      if (bind(descriptor, addressOf(bytes), sockaddrBytes) < 0) {
        const error = failure('linux-net/udp-socket', `cannot listen on UDP port ${port}`, hint)
        close(descriptor)
        throw error
      }
      nameOf(descriptor, addressOf(bytes), addressOfNumber(sockaddrBytes))
      return { descriptor, port: view.getUint16(2) }
    },
  }
}

/** Writes a `struct sockaddr_in`. */
export function writeSocketAddress(view: DataView, at: number, address: number, port: number): void {
  view.setUint16(at, familyIpv4, true)
  view.setUint16(at + 2, port)
  view.setUint32(at + 4, address)
}

const unavailable = (message: string, cause?: unknown): LinuxNetError =>
  new LinuxNetError('linux-net/ffi-unavailable', message, {
    hint: 'use another backend (vxlan, host-gw) on this machine; they need no FFI',
    cause,
  })
