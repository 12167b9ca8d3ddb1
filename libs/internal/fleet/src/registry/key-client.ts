/** Typed reads and writes of the keys that `keys.ts` declares: `keys.cordon(machine).put({ drain: true })`. */

import type { Kv, Precondition, Revision } from '@cluster/kv'
import { compileKeyTemplate, type PathArgs } from './key-path.ts'
import { type Codec, type DecodedKeyValue, type KeyWriterRole, keyDeclarations, type RegistryKeys } from './keys.ts'
import type { Keyspace } from './keyspace.ts'
import type { DataRecordWrite } from './placement-codecs.ts'

type KeyHandle<Value> = ReturnType<typeof handleOf<Value>>

/** Typed accessors for the registry keys that one part of fleetd (API, engine or agent) may write. */
export type KeyClient<Writer extends KeyWriterRole> = {
  readonly [Name in keyof RegistryKeys as Writer extends RegistryKeys[Name]['writers'][number] ? Name : never]: (
    ...args: PathArgs<RegistryKeys[Name]['path']>
  ) => KeyHandle<DecodedKeyValue<Name>>
}

/** Creates typed accessors for the registry keys that one part of fleetd (API, engine or agent) may write. */
export function createKeyClient<Writer extends KeyWriterRole>(
  kv: Kv,
  { prefix }: Keyspace,
  by: Writer,
): KeyClient<Writer> {
  const own = keyDeclarations.filter(([, { writers }]) => writers.includes(by))
  const handles = own.map(([name, { path, codec }]) => {
    const keyOf = compileKeyTemplate(prefix, path)
    // The cast is safe: `KeyClient` takes each key's value type from the same declaration as this codec.
    return [name, (...args: readonly string[]) => handleOf(kv, keyOf(...args), codec as Codec<never>)]
  })
  return Object.fromEntries(handles)
}

/** Carries out a compare-and-set of a unit's home, data or data locations. */
export function swapDataRecord(
  keys: Pick<KeyClient<'api'>, DataRecordWrite['key']>,
  write: DataRecordWrite,
  signal?: AbortSignal,
) {
  const swap = <Value>(key: KeyHandle<Value>, before: Value | undefined, after: Value | undefined) =>
    key.set(after, { onlyIf: key.holds(before), signal })
  if (write.key === 'unitData') return swap(keys.unitData(write.unit), write.before, write.after)
  return write.key === 'home'
    ? swap(keys.home(write.unit), write.before, write.after)
    : swap(keys.dataLocations(write.unit), write.before, write.after)
}

/** The precondition that a key is still at this revision, or absent for `undefined`. */
export const atRevision = (revision: Revision | undefined): Precondition =>
  revision === undefined ? { kind: 'absent' } : { kind: 'revision', revision }

/** One key in the store. All methods throw the store's KvErrors. */
function handleOf<Value>(kv: Kv, key: string, { encode, decode }: Codec<Value>) {
  const holds = (value: Value | undefined): Precondition =>
    value === undefined ? { kind: 'absent' } : { kind: 'value', value: encode(value) }
  const textOf = (value: Value | undefined) => (value === undefined ? undefined : encode(value))
  const set = (value: Value | undefined, options?: Parameters<Kv['delete']>[1]) =>
    value === undefined ? kv.delete(key, options) : kv.put(key, encode(value), options)
  return {
    /** `undefined` if the key is absent or its value cannot be decoded. */
    async get(signal?: AbortSignal): Promise<Value | undefined> {
      const entry = await kv.get(key, signal)
      const decoded = entry && decode(entry.value)
      return decoded?.ok ? decoded.value : undefined
    },
    put: (value: Value, options?: Parameters<Kv['put']>[2]) => kv.put(key, encode(value), options),
    delete: (options?: Parameters<Kv['delete']>[1]) => kv.delete(key, options),
    /** `put`, or `delete` for `undefined`. */
    set,
    /**
     * Compare-and-set by the decoded value, as a view shows it, so that a damaged or reformatted value blocks nothing.
     * Resolves to the revision of the write, or to `undefined` for a conflict.
     */
    async swap(before: Value | undefined, after: Value | undefined, signal: AbortSignal) {
      const entry = await kv.get(key, signal)
      const found = entry && decode(entry.value)
      if (textOf(found?.ok ? found.value : undefined) !== textOf(before)) return undefined
      const outcome = await set(after, { onlyIf: atRevision(entry?.revision), signal })
      return outcome.ok ? outcome.value : undefined
    },
    /** Renews the TTL without waking any watcher. A conflict if the key is gone or has another value. */
    refresh: (value: Value, ttlSeconds: number, signal?: AbortSignal) =>
      kv.put(key, encode(value), { isRefresh: true, onlyIf: holds(value), ttlSeconds, signal }),
    /** The precondition that the key has this value, or is absent for `undefined`. */
    holds,
  }
}
