/**
 * Basics that all libraries share: results, brands, byte strings, errors, handles, backoff, and the ports for time,
 * randomness, logs and metrics.
 * @packageDocumentation
 */
export { InvariantError } from './assert.ts'
export { type Backoff, backoffMs, jitteredBackoffMs } from './backoff.ts'
export type { Brand } from './brand.ts'
export { type ByteString, byteStringOf, decodeUtf8ByteString, type Text } from './byte-string.ts'
export { ClusterError, type ClusterErrorOptions, describeError, isClusterError } from './cluster-error.ts'
export { createHandle, type Handle, type SyncHandle } from './handle.ts'
export type { JsonObject, JsonValue } from './json.ts'
export type { Latin1Codec } from './latin1.ts'
export {
  type Clock,
  type Counter,
  type Gauge,
  type Histogram,
  type Labels,
  type LogFields,
  type Logger,
  type Meter,
  type Random,
  silentLogger,
  silentMeter,
} from './ports.ts'
export { type Err, err, type Ok, ok, type Result } from './result.ts'
export { seededRandom } from './seeded-random.ts'
export type { Trigger } from './trigger.ts'
