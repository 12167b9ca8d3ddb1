/**
 * Validates the arguments of `Kv` methods; every adapter calls these functions first. Callers may be plain JavaScript,
 * so the types prove nothing. Each property is read only once, because a getter may throw or change its value.
 */
import { argumentRules, createArgumentChecker } from '@cluster/prelude'
import { KvError } from './errors.ts'
import { checkKey, checkPrefix, describeInvalidValue } from './key.ts'
import type { DeleteOptions, Key, Kv, Precondition, PutOptions, Revision } from './kv.ts'
import { isRevision } from './revision.ts'

/** The maximum TTL, about thirty years. Larger values cause integer overflows in the stores. */
export const ttlSecondsMax = 1_000_000_000

/**
 * Validates the key, value and options of a put, and returns a copy of the options.
 * @throws KvError `kv/invalid-key`, or `kv/invalid-argument`, which names the argument
 */
export function parsePutOptions(key: Key, value: string, options: PutOptions = {}): PutOptions {
  checkKey(key)
  if (typeof value !== 'string') {
    throw invalidArgument('value', value, 'text', 'make text of it first: String(value), or JSON.stringify(value)')
  }
  const { onlyIf, signal } = readCommon(options, ['onlyIf', 'ttlSeconds', 'isRefresh', 'isLeased', 'signal'])
  const ttlSeconds = orUnreadable('ttlSeconds', () => options.ttlSeconds)
  const isTtl = Number.isSafeInteger(ttlSeconds) && Number(ttlSeconds) >= 1 && Number(ttlSeconds) <= ttlSecondsMax
  if (ttlSeconds !== undefined && !isTtl) {
    throw invalidArgument('ttlSeconds', ttlSeconds, `whole seconds from 1 to ${ttlSecondsMax}`)
  }
  const isRefresh = orUnreadable('isRefresh', () => options.isRefresh)
  const keepsValue = onlyIf?.kind === 'revision' || (onlyIf?.kind === 'value' && onlyIf.value === value)
  if (isRefresh === true && (ttlSeconds === undefined || !keepsValue)) {
    const expected = 'a ttlSeconds, and an onlyIf that names the value beside it or a revision'
    throw invalidArgument('isRefresh', isRefresh, expected)
  }
  const isLeased = orUnreadable('isLeased', () => options.isLeased) ?? isRefresh
  if (isLeased === true && ttlSeconds === undefined)
    throw invalidArgument('isLeased', isLeased, 'a ttlSeconds beside it')
  return { onlyIf, ttlSeconds, isRefresh, isLeased, signal }
}

/** Validates the key and options of a delete, and returns a copy of the options. Throws as `parsePutOptions`. */
export function parseDeleteOptions(key: Key, options: DeleteOptions = {}): DeleteOptions {
  checkKey(key)
  return readCommon(options, ['onlyIf', 'signal'])
}

/** @throws KvError `kv/invalid-argument` unless `options` is an object with only the `known` keys */
export function refuseUnknownOptions(options: object, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) throw invalidArgument('options', options, 'an object')
  const unknown = orUnreadable('options', () => Object.keys(options)).find((name) => !known.includes(name))
  // Reject unknown options: ignoring a mistyped `ttl` would write a key that never expires.
  if (unknown !== undefined) {
    throw new KvError('kv/invalid-argument', `${unknown} is no option here`, {
      hint: `options are ${known.join(', ')}`,
    })
  }
}

function readCommon(options: DeleteOptions, known: readonly string[]): DeleteOptions {
  refuseUnknownOptions(options, known)
  const onlyIf = orUnreadable('onlyIf', () => options.onlyIf)
  const signal = orUnreadable('signal', () => options.signal)
  validateAbortSignal(signal)
  return { onlyIf: onlyIf === undefined ? undefined : readPrecondition(onlyIf), signal }
}

/** Throws `kv/invalid-argument` for the arguments of the functions that open or use a store. */
export const argumentChecker = createArgumentChecker((message) => new KvError('kv/invalid-argument', message))

const { having, optional } = argumentRules

/** The rules for the options `clock`, `random` and `log`. */
export const portRules = {
  clock: optional(having('a clock', 'monotonicMs', 'sleep')),
  random: optional(having('a random source', 'next')),
  log: optional(having('a logger, such as console', 'debug', 'info', 'warn', 'error')),
}

/** @throws KvError `kv/invalid-argument` unless `kv` is a store */
export const validateKv = (kv: Kv): void => argumentChecker.argument('kv', kv, having('a store', 'range', 'watch'))

/** Validates the arguments of a watch. Throws as `parsePutOptions`. */
export function validateWatchArguments(prefix: Key, after: Revision, signal: AbortSignal): void {
  checkPrefix(prefix)
  if (!isRevision(after)) throw invalidArgument('after', after, revisionForm)
  if (signal === undefined) throw invalidArgument('signal', signal, 'an AbortSignal')
  validateAbortSignal(signal)
}

/** Rejects a value that is neither an `AbortSignal` nor `undefined`. Throws as `parsePutOptions`. */
export function validateAbortSignal(signal: AbortSignal | undefined): void {
  if (signal === undefined) return
  const isSignal = orUnreadable(
    'signal',
    () => typeof signal.aborted === 'boolean' && typeof signal.addEventListener === 'function',
  )
  if (!isSignal) throw invalidArgument('signal', signal, 'an AbortSignal')
}

const revisionForm = 'a revision, which is a whole number from 0 on'

function readPrecondition(onlyIf: Precondition): Precondition {
  const kind = orUnreadable('onlyIf', () => onlyIf.kind)
  switch (kind) {
    case 'absent':
    case 'present':
      return { kind }
    case 'value': {
      const value = orUnreadable('onlyIf.value', () => ('value' in onlyIf ? onlyIf.value : undefined))
      if (typeof value !== 'string') throw invalidArgument('onlyIf.value', value, 'text')
      return { kind, value }
    }
    case 'revision': {
      const revision = orUnreadable('onlyIf.revision', () => ('revision' in onlyIf ? onlyIf.revision : undefined))
      if (!isRevision(revision)) throw invalidArgument('onlyIf.revision', revision, revisionForm)
      return { kind, revision }
    }
    default:
      // Ignoring an unknown kind would make the write unconditional.
      throw invalidArgument('onlyIf.kind', kind, 'absent, present, value or revision')
  }
}

function orUnreadable<Member>(name: string, read: () => Member): Member {
  try {
    return read()
  } catch (cause) {
    throw new KvError('kv/invalid-argument', `${name} cannot be read`, { cause })
  }
}

export const invalidArgument = (name: string, found: unknown, expected: string, hint?: string): KvError =>
  new KvError('kv/invalid-argument', `${name} is ${describeInvalidValue(found)}, expected ${expected}`, { hint })
