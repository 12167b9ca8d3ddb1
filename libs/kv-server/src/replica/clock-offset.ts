/**
 * Stores the correction from the last `/clock/reset`: the true time minus the members' shared clock (cluster time).
 * It is a key, so snapshots and backups contain it.
 */

import type { Store, StoreCommand } from '@cluster/kv-store'
import { setCommand } from './commands.ts'

export const clockOffsetPath = '/0/clock_offset_ms'

/** The command that stores the clock correction. Advances the store index by one. */
export const clockOffsetCommand = (offsetMs: number): StoreCommand => setCommand(clockOffsetPath, String(offsetMs))

/** The stored correction of the cluster's clock; 0 if the clock was never reset. */
export const readClockOffsetMs = (store: Store): number => Number(store.valueOf(clockOffsetPath) ?? 0)
