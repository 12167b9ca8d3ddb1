import {
  decodeKeyValue,
  decodeMvccCommand,
  encodedMvccSizeMax,
  encodeMvccCommand,
  type MvccCommand,
  type MvccStore,
} from '../../src/index.ts'

/** A result as text, with its KeyValues decoded. */
export const render = (result: unknown): string =>
  JSON.stringify(result, (name, field) => {
    if (typeof field === 'bigint') return String(field)
    if (field instanceof Uint8Array && name === 'value') return `${field.length} of ${field.subarray(0, 4)}`
    const decoded = field instanceof Uint8Array ? decodeKeyValue(field) : field
    const isRecord = typeof decoded === 'object' && !Array.isArray(decoded)
    return isRecord
      ? Object.fromEntries(Object.entries(decoded).sort(([one], [other]) => (one < other ? -1 : 1)))
      : decoded
  })

export function encode(command: MvccCommand): Uint8Array {
  const bytes = new Uint8Array(encodedMvccSizeMax(command))
  return bytes.subarray(0, encodeMvccCommand(command, bytes, 0))
}

export const throughLog = (command: MvccCommand): MvccCommand => decodeMvccCommand(encode(command))

export const partsOf = (store: MvccStore): Uint8Array[] => Array.from(store.snapshot(), (part) => part.slice())

export function restore(store: MvccStore, parts: readonly Uint8Array[]): MvccStore {
  const restorer = store.restore()
  for (const part of parts) restorer.add(part)
  restorer.finish()
  return store
}

export function reclaimAll(store: MvccStore): void {
  while (store.reclaim() === 'more');
}

export function finish<Result>(slices: Generator<void, Result>): Result {
  for (;;) {
    const slice = slices.next()
    if (slice.done) return slice.value
  }
}
