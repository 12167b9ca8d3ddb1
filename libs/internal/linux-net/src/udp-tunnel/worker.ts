/**
 * The tunnel's worker thread, which a program bundles as a separate file. It opens the device and the socket, reports
 * that, and never returns to its event loop: it blocks in `poll`, and an eventfd wakes it.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { LinuxNetError } from '../errors.ts'
import { SharedTunnelCounters } from './counters.ts'
import { DataPlane } from './data-plane.ts'
import {
  requestCountAtomicIndex,
  stopFlagAtomicIndex,
  type TunnelThreadData,
  type TunnelThreadMessage,
} from './messages.ts'
import { buildPeerTable, type PeerTable } from './peer-table.ts'
import { loadSyscalls } from './syscalls.ts'

async function runThread(data: TunnelThreadData, say: (message: TunnelThreadMessage) => void): Promise<void> {
  const system = await loadSyscalls()
  const { isBundling, isSenderChecked, address } = data
  const socket = system.openSocket(data.bind.address, data.bind.port, isBundling)
  try {
    const device = system.openDevice(data.name, isBundling)
    try {
      const wake = system.createWake()
      let table = buildPeerTable([], 0)
      const descriptors = { device: device.descriptor, socket: socket.descriptor, wake }
      const options = { ...descriptors, address, isSenderChecked, isBundling, isUdpBundled: device.isUdpBundled }
      const plane = new DataPlane(system, new SharedTunnelCounters(data.counters), table, options)
      const control = new Int32Array(data.control)
      // The main thread closes the eventfd, because it may still write to it.
      say({ type: 'opened', device: device.name, port: socket.port, wake })
      plane.run({
        generation: () => Atomics.load(control, requestCountAtomicIndex),
        isStopped: () => Atomics.load(control, stopFlagAtomicIndex) === 1,
        table: () => {
          table = lastTable() ?? table
          return table
        },
      })
    } finally {
      system.close(device.descriptor)
    }
  } finally {
    system.close(socket.descriptor)
  }
}

/** Drains the message queue, and returns the newest peer table. */
function lastTable(): PeerTable | undefined {
  let table: PeerTable | undefined
  for (;;) {
    const received = parentPort && receiveMessageOnPort(parentPort)
    if (!received) return table
    table = received.message
  }
}

function failureOf(error: unknown): TunnelThreadMessage {
  if (!(error instanceof LinuxNetError)) {
    return { type: 'failed', code: 'linux-net/tunnel-ended', message: 'the udp tunnel ended', cause: error }
  }
  const { code, message, hint, cause } = error
  return { type: 'failed', code, message, hint, cause }
}

/** The main function of the thread. A program calls it in the file that it passes as `workerFile`. */
export function runUdpTunnelWorker(): void {
  const say = (message: TunnelThreadMessage): void => parentPort?.postMessage(message)
  const data: TunnelThreadData = workerData
  runThread(data, say).catch((error: unknown) => say(failureOf(error)))
}
