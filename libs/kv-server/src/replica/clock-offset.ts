/** The record of the last clock reset: calendar time minus cluster time. It is a key, so snapshots and backups contain it. */
import type { Command, Store } from '@cluster/kv-store/v2'

export const clockOffsetPath = '/0/clock_offset_ms'

/** Records an offset. Uses one store index. */
export const clockOffsetCommand = (offsetMs: number): Command => ({
  kind: 'set',
  path: clockOffsetPath,
  value: String(offsetMs),
  isDirectory: false,
  deadlineMs: undefined,
  isRefresh: false,
})

/** 0 if the clock was never reset. */
export const readClockOffsetMs = (store: Store): number => Number(store.valueOf(clockOffsetPath) ?? 0)
