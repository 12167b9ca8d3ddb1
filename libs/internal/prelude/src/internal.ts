/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { type ArgumentRule, argumentRules, createArgumentChecker } from './argument-checker.ts'
export { assert } from './assert.ts'
export { utf8SequenceLength } from './byte-string.ts'
export { type Channel, createChannel } from './channel.ts'
export { errnoOf, hasCause, messageOf } from './cluster-error.ts'
export { canonicalIpAddress, ipAddressScope, joinHostPort } from './ip-address-scope.ts'
export { portableLatin1Codec } from './latin1.ts'
export { createLogLimiter, type LogLimiter } from './log-limiter.ts'
export { isMajority } from './majority.ts'
export { getOrCreate, groupBy } from './maps.ts'
export { type EditDistanceOptions, editDistance, nearestWord, nearestWords } from './nearest-word.ts'
export { compareUtf8, partitionPoint } from './order.ts'
export { isPathWithin, listDirectories } from './paths.ts'
export { programVersion } from './program-version.ts'
export { map, tryOrUndefined, valueOr } from './result.ts'
export { coalesceCalls, createKeyedSerialQueue, createSerialQueue } from './serial-queue.ts'
export { SetMultimap } from './set-multimap.ts'
export { createTrigger } from './trigger.ts'
export { escapeControlCharacters, escapeInvisibleChars, excerpt, formatCodePoint } from './visible-text.ts'
export { msUntilWholeSecond } from './whole-second.ts'
