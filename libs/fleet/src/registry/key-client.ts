/** Typed reads and writes of the keys that `keys.ts` declares: `keys.cordon(machine).put({ drain: true })`. */

import type { Conflict, Kv, Precondition, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import { compileKey, type PathArgs } from './key-path.ts'
import { type KeyDeclaration, type KeyWriter, keyDeclarations, type RegistryKeys, type ValueOf } from './keys.ts'
import type { Keyspace } from './keyspace.ts'

type Written = Promise<Result<Revision, Conflict>>

/** One key in the store. All methods throw the store's KvErrors. */
type KeyHandle<Value> = {
  /** `undefined` if the key is absent or its value cannot be decoded. */
  readonly get: (signal?: AbortSignal) => Promise<Value | undefined>
  readonly put: (value: Value, options?: Parameters<Kv['put']>[2]) => Written
  readonly delete: (options?: Parameters<Kv['delete']>[1]) => Written
  /** `put`, or `delete` for `undefined`. */
  readonly set: (value: Value | undefined, options?: Parameters<Kv['delete']>[1]) => Written
  /** Renews the TTL without waking any watcher. A conflict if the key is gone or has another value. */
  readonly refresh: (value: Value, ttlSeconds: number, signal?: AbortSignal) => Written
  /** The precondition that the key has this value, or is absent for `undefined`. */
  readonly holds: (value: Value | undefined) => Precondition
}

/** The kinds of keys that list `Writer` among their writers. */
export type KeyClient<Writer extends KeyWriter> = {
  readonly [Name in keyof RegistryKeys as Writer extends RegistryKeys[Name]['writers'][number] ? Name : never]: (
    ...args: PathArgs<RegistryKeys[Name]['path']>
  ) => KeyHandle<ValueOf<Name>>
}

/** A client for the keys of one writer. */
export function createKeyClient<Writer extends KeyWriter>(kv: Kv, { prefix }: Keyspace, by: Writer): KeyClient<Writer> {
  const own = keyDeclarations.filter(([, { writers }]) => writers.includes(by))
  const handles = own.map(([name, { path, codec }]) => {
    const keyOf = compileKey(prefix, path)
    return [name, (...args: readonly string[]) => handleOf(kv, keyOf(...args), codec)]
  })
  return Object.fromEntries(handles)
}

function handleOf(kv: Kv, key: string, { encode, decode }: KeyDeclaration['codec']) {
  return {
    async get(signal?: AbortSignal) {
      const entry = await kv.get(key, signal)
      const decoded = entry && decode(entry.value)
      return decoded?.ok ? decoded.value : undefined
    },
    put: (value, options) => kv.put(key, encode(value), options),
    delete: (options) => kv.delete(key, options),
    set: (value, options) => (value === undefined ? kv.delete(key, options) : kv.put(key, encode(value), options)),
    refresh(value, ttlSeconds, signal) {
      const text = encode(value)
      return kv.put(key, text, { isRefresh: true, onlyIf: { kind: 'value', value: text }, ttlSeconds, signal })
    },
    holds: (value) => (value === undefined ? { kind: 'absent' } : { kind: 'value', value: encode(value) }),
  } satisfies Omit<KeyHandle<never>, 'get'> & Pick<KeyHandle<unknown>, 'get'>
}
