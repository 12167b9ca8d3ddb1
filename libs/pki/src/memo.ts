/**
 * Remembers work whose result depends only on bytes. A machine reads the same few certificates for each listener, client
 * and handshake, and each time costs more than a millisecond. Nothing that depends on the time or on a CRL is kept here.
 */
import type { KeyObject } from 'node:crypto'
import { getOrCreate } from '@cluster/prelude'

/** Returns `decode` with a cache of the `size` results that were used last. Errors are not kept. */
export function memoizeRecent<Value>(size: number, decode: (der: Buffer) => Value): (der: Buffer) => Value {
  const recent = new Map<string, Value>()
  return (der) => {
    const bytes = der.toString('latin1')
    const value = recent.get(bytes) ?? decode(der)
    recent.delete(bytes)
    recent.set(bytes, value)
    const [oldest] = recent.keys()
    if (recent.size > size && oldest !== undefined) recent.delete(oldest)
    return value
  }
}

const verifiedKeys = new WeakMap<object, WeakSet<KeyObject>>()

/** Whether `key` has signed `signed`, which must never change. `verify` is not called again after it has said so. */
export function verifyOnce(signed: object, key: KeyObject, verify: () => boolean): boolean {
  if (verifiedKeys.get(signed)?.has(key)) return true
  if (!verify()) return false
  getOrCreate(verifiedKeys, signed, () => new WeakSet()).add(key)
  return true
}
