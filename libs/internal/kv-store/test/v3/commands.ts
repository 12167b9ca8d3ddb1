/** Short forms of commands, and stores made from them. */
import {
  createMvccStore,
  type MvccCommand,
  type MvccStore,
  type Operation,
  type PutRequest,
  prefixRange,
  type RangeRequest,
  type TxnRequest,
} from '../../src/index.ts'

export const at = { timeMs: 0 }
export const all = prefixRange('')

export const put = (key: string, more: Partial<PutRequest> = {}): PutRequest => ({
  kind: 'put',
  key,
  value: Uint8Array.of(1),
  ...more,
})
export const get = (key: string, more: Partial<RangeRequest> = {}): RangeRequest => ({ kind: 'range', key, ...more })
export const del = (key: string, rangeEnd = '') => ({ kind: 'delete-range', key, rangeEnd }) as const
export const txn = (success: readonly Operation[], failure: readonly Operation[] = []): TxnRequest => ({
  kind: 'txn',
  compare: [],
  success,
  failure,
})
export const grant = (id: bigint, ttlSeconds = 5) => ({ kind: 'lease-grant', id, ttlSeconds }) as const
export const compact = (revision: number) => ({ kind: 'compact', revision }) as const

export function applyAll(store: MvccStore, ...commands: MvccCommand[]): MvccStore {
  for (const command of commands) store.apply(command, at)
  return store
}

export const storeAfter = (...commands: MvccCommand[]): MvccStore => applyAll(createMvccStore(), ...commands)
