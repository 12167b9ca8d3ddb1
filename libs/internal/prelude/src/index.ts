/**
 * Basics that all libraries share: results, brands, byte strings, errors, handles, backoff, and the ports for time,
 * randomness, logs and metrics.
 * @packageDocumentation
 */

export { type ArgumentChecker, type ArgumentRule, argumentRules, createArgumentChecker } from './argument-checker.ts'
export { assert, InvariantError } from './assert.ts'
export { type Backoff, backoffMs, jitteredBackoffMs } from './backoff.ts'
export type { Brand } from './brand.ts'
export {
  type ByteString,
  byteStringOf,
  decodeUtf8ByteString,
  isIntactUtf8,
  type Text,
  utf8SequenceLength,
} from './byte-string.ts'
export { type Channel, createChannel } from './channel.ts'
export {
  ClusterError,
  type ClusterErrorOptions,
  describeError,
  errnoOf,
  hasCause,
  isClusterError,
  messageOf,
} from './cluster-error.ts'
export { createHandle, type Handle, type SyncHandle } from './handle.ts'
export { canonicalIpAddress, ipAddressScope, joinHostPort } from './ip-address-scope.ts'
export type { JsonObject, JsonValue } from './json.ts'
export { type Latin1Codec, portableLatin1Codec } from './latin1.ts'
export { createLogLimiter, type LogLimiter } from './log-limiter.ts'
export { isMajority } from './majority.ts'
export { getOrCreate } from './maps.ts'
export { type EditDistanceOptions, editDistance, nearestWord, nearestWords } from './nearest-word.ts'
export { compareUtf8, partitionPoint } from './order.ts'
export { isPathWithin, listDirectories } from './paths.ts'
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
export { programVersion } from './program-version.ts'
export { isPromiseLike } from './promise-like.ts'
export { type Err, err, map, type Ok, ok, type Result, tryOrUndefined, valueOr } from './result.ts'
export { seededRandom } from './seeded-random.ts'
export { coalesceCalls, createKeyedSerialQueue, createSerialQueue } from './serial-queue.ts'
export { SetMultimap } from './set-multimap.ts'
export { backgroundClock, systemClock, timerMsMax } from './system-clock.ts'
export { allowManyListeners } from './system-listeners.ts'
export {
  createMemoryReleaser,
  type MemoryRuntime,
  memoryCheckIntervalMs,
  releaseMemoryWhenIdle,
} from './system-memory.ts'
export { systemRandom } from './system-random.ts'
export { waitForPendingYields, yieldToEventLoop } from './system-yield.ts'
export { createTrigger, type Trigger } from './trigger.ts'
export { escapeControlCharacters, escapeInvisibleChars, excerpt, formatCodePoint } from './visible-text.ts'
export { msUntilWholeSecond } from './whole-second.ts'
