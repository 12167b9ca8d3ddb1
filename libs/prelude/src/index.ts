/**
 * Basics that all libraries share: results, brands, byte strings, errors, assertions, backoff, and the ports for time,
 * randomness, logs and metrics.
 * @packageDocumentation
 */
export { assert, InvariantError, unreachable } from './assert.ts'
export { type Backoff, backoffMs, jitteredBackoffMs } from './backoff.ts'
export type { Brand } from './brand.ts'
export { type ByteString, byteStringOf, decodeUtf8ByteString, type Text, utf8SequenceLength } from './byte-string.ts'
export { ClusterError, type ClusterErrorOptions, describeError, isClusterError } from './cluster-error.ts'
export { type Latin1Codec, portableLatin1Codec } from './latin1.ts'
export { createLogLimiter, type LogLimiter } from './log-limiter.ts'
export { getOrCreate, groupBy } from './maps.ts'
export { type EditDistanceOptions, editDistance, nearestWord, nearestWords } from './nearest-word.ts'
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
export { type Err, err, map, type Ok, ok, type Result, valueOr } from './result.ts'
export { seededRandom } from './seeded-random.ts'
export { SetMultimap } from './set-multimap.ts'
export { createTrigger, type Trigger } from './trigger.ts'
export { escapeControlCharacters, escapeInvisibleChars, excerpt, formatCodePoint } from './visible-text.ts'
