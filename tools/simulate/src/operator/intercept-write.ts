/** Lets a fleetd crash in the middle of one of its writes to the store. */
import { type Kv, KvError } from '@cluster/kv'
import type { Clock } from '@cluster/prelude'
import type { WriteFate } from './script.ts'

type Interception = {
  readonly connection: Kv
  /** A connection that stays available, on which the write arrives unless it is lost. */
  readonly store: Kv
  readonly clock: Clock
  /** 1 is the next write. Writes with a TTL, which are heartbeats and states, do not count. */
  readonly write: number
  readonly fate: WriteFate
  readonly crash: () => void
}

/** The store appends no write later than this after its timeout. */
const lateMs = 3000

/** Returns the function that cancels the interception. */
export function interceptWrite({ connection, store, clock, write, fate, crash }: Interception): () => void {
  const original = { put: connection.put.bind(connection), delete: connection.delete.bind(connection) }
  const cancel = (): void => void Object.assign(connection, original)
  let left = write
  const fail = async (deliver: () => Promise<unknown>): Promise<never> => {
    cancel()
    crash()
    if (fate !== 'lost') void clock.sleep(fate === 'late' ? lateMs : 0).then(deliver)
    throw new KvError('kv/timeout', 'the process was killed')
  }
  const intercepting: typeof original = {
    put: (key, value, options) =>
      options?.ttlSeconds === undefined && --left === 0
        ? fail(() => store.put(key, value, { onlyIf: options?.onlyIf }))
        : original.put(key, value, options),
    delete: (key, options) =>
      --left === 0 ? fail(() => store.delete(key, { onlyIf: options?.onlyIf })) : original.delete(key, options),
  }
  Object.assign(connection, intercepting)
  return cancel
}
