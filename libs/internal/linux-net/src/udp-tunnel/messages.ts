/** The messages between the main thread and the tunnel's worker thread. The main thread sends only peer tables. */
import type { ClusterErrorOptions } from '@cluster/prelude'
import type { LinuxNetErrorCode } from '../errors.ts'

/** The `workerData` of the tunnel's thread. */
export type TunnelThreadData = {
  readonly name: string
  /** IPv4 addresses are unsigned 32-bit numbers here. */
  readonly address: number
  readonly bind: { readonly address: number; readonly port: number }
  readonly isSenderChecked: boolean
  readonly isBundling: boolean
  readonly counters: SharedArrayBuffer
  /** Two 32-bit integers: a counter of requests, and a stop flag. */
  readonly control: SharedArrayBuffer
}

/** A message from the worker thread. */
export type TunnelThreadMessage =
  | { readonly type: 'opened'; readonly device: string; readonly port: number; readonly wake: number }
  | ({ readonly type: 'failed'; readonly code: LinuxNetErrorCode; readonly message: string } & ClusterErrorOptions)

/** The positions of the request counter and the stop flag in `control`, the array shared with the worker thread. */
export const requestCountAtomicIndex = 0
export const stopFlagAtomicIndex = 1
