/** Which requests run in a worker thread, and the messages between the threads. See docs/decisions/034-api-workers.md. */
import type { Principal } from '@cluster/auth'
import type { RouteName } from '@cluster/fleet-api'
import type { HttpRequest, HttpResponse } from '@cluster/http'
import type { DeleteOptions, KvEntry, PutOptions, RangeOptions } from '@cluster/kv'
import { ClusterError, isClusterError } from '@cluster/prelude'
import type { PathQuestion } from '../streams/probe-paths.ts'
import type { ApiContext, PortQuestion, RouteRequest } from './context.ts'

/** Most unit files are smaller, and should not wait for a thread to start. */
const largeBodyBytes = 4096

/**
 * The size of the body from which a route runs in a worker thread: 0 if a small request can be costly too. The handlers
 * of these routes get the context of `createStoreContext`, which has the store, and of the optional ports only the two probes.
 */
export const workerRoutes: ReadonlyMap<string, number> = new Map<RouteName, number>([
  ['whatIf', 0],
  ['planApplication', 0],
  ['commitApplication', 0],
  ['rollBackApplication', 0],
  ['scaleApplication', 0],
  ['planRebalance', 0],
  ['startRebalance', 0],
  ['requestStep', 0],
  ['startTransfer', 0],
  ['getBlob', 0],
  ['openApi', 0],
  ['putUnit', largeBodyBytes],
  ['putUnitText', largeBodyBytes],
  ['changeMetadata', largeBodyBytes],
  ['findMissingBlobs', largeBodyBytes],
  ['putBlob', largeBodyBytes],
])

/** An authenticated request, as plain data. */
export type Job = Pick<ApiContext, 'daemonFacts'> & {
  readonly routeName: string
  /** `{name}` of the path. */
  readonly name: string
  readonly caller: Principal
  /** The application that owns the unit in the path, if the caller's roles depend on it. */
  readonly application: string | undefined
  readonly request: Omit<HttpRequest, 'query' | 'body' | 'prioritizeBody' | 'signal'>
  readonly query: string
  readonly body: Uint8Array
}

/** The response, and what the handler has noted for the audit log and the event log. */
export type JobResult = {
  readonly response: HttpResponse
  readonly change?: string | undefined
  readonly rule?: string | undefined
  readonly requested?: readonly Parameters<RouteRequest['noteRequest']>[]
}

export type WorkerSettings = Pick<ApiContext, 'policy' | 'version' | 'agent' | 'largeFileQuotaBytes'> & {
  readonly prefix: string
}

export type StoreCall = { readonly key: string } & (
  | { readonly method: 'range'; readonly options: RangeOptions | undefined }
  | { readonly method: 'get' }
  | { readonly method: 'put'; readonly value: string; readonly options: PutOptions }
  | { readonly method: 'delete'; readonly options: DeleteOptions }
  | { readonly method: 'deletePrefix' }
)

export type MessageToWorker =
  | { readonly type: 'job'; readonly job: Job; readonly settings: WorkerSettings }
  | { readonly type: 'abort' }
  /** A part of the result of a `range`. */
  | { readonly type: 'entries'; readonly id: number; readonly entries: readonly KvEntry[] }
  | { readonly type: 'returned'; readonly id: number; readonly value: unknown }
  | { readonly type: 'threw'; readonly id: number; readonly error: EncodedError }

export type MessageFromWorker =
  | { readonly type: 'call'; readonly id: number; readonly call: StoreCall }
  | { readonly type: 'probe'; readonly id: number; readonly question: PathQuestion }
  | { readonly type: 'probe-port'; readonly id: number; readonly question: PortQuestion }
  | { readonly type: 'failure'; readonly error: EncodedError }
  | { readonly type: 'result'; readonly result: JobResult }

/** A structured clone of an error would lose its code and its hint. */
type EncodedError = {
  readonly message: string
  readonly code?: string
  readonly hint?: string | undefined
  readonly cause?: EncodedError | undefined
}

export function encodeError(error: unknown): EncodedError {
  if (!isClusterError(error)) return { message: error instanceof Error ? error.message : String(error) }
  const { message, code, hint, cause } = error
  return { message, code, hint, cause: cause === undefined ? undefined : encodeError(cause) }
}

export const decodeError = ({ message, code, hint, cause }: EncodedError): Error =>
  code === undefined
    ? new Error(message)
    : new ClusterError(code, message, { hint, cause: cause && decodeError(cause) })
