import type { EtcdMethodName } from '@cluster/etcd-api'
import type { KeyRange, LeaseId, MvccCommand } from '@cluster/kv-store'

/** What a call is about to do, after decoding and exactly as the store will do it. */
export type AccessRequest =
  /** Every call is checked with this first, before its request is decoded. Most methods have no other check. */
  | { readonly kind: 'method'; readonly name: EtcdMethodName }
  /** Each command that a call submits, and each renewal of a keep-alive stream. */
  | MvccCommand
  /** Each watcher. A refusal cancels only that watcher. */
  | { readonly kind: 'watch'; readonly range: KeyRange }
  | { readonly kind: 'lease-time-to-live'; readonly id: LeaseId; readonly withKeys: boolean }
