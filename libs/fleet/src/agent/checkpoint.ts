/**
 * What a daemon must remember after a crash, but not after a reboot of its machine: its last write of its machine key,
 * the units that it has launched, and the orders that it has taken. The file is in `/run`, which a reboot clears.
 */
import { describeError, type Logger } from '@cluster/prelude'

/** One small text that survives the process. Not there yet: `undefined`. */
export type RecordStore = {
  readonly read: () => Promise<string | undefined>
  /** Replaces it as a whole: a crash leaves the old or the new text, never a part. */
  readonly write: (text: string) => Promise<void>
}

export type Checkpoint = {
  readonly machine: string
  /** A record of another boot is worth nothing. */
  readonly bootId: string
  /** Revision of the last write of the machine key. */
  readonly presenceRevision?: number | undefined
  /** Units that were started, with the hash they were started with. What else runs, somebody else has started. */
  readonly launched: Readonly<Record<string, string>>
  /** Those of them whose start may not have reached systemd. */
  readonly starting: readonly string[]
  /** By unit, the ID of the last order that was taken: none is carried out twice. */
  readonly orders: Readonly<Record<string, string>>
  /** Units that a store has lost and that run on: `unknown` to it still, or `known` again. See `lost-data.ts`. */
  readonly kept: Readonly<Record<string, string>>
}

export type Checkpointer = {
  readonly record: () => Checkpoint
  /** Keeps the change. A failure to write is logged: it costs a wait after the next crash, nothing else. */
  readonly update: (change: Partial<Omit<Checkpoint, 'machine' | 'bootId'>>) => void
  /** Resolves when everything remembered so far is written. */
  readonly flushed: () => Promise<void>
}

/** A store that forgets with the process. */
export function createVolatileRecordStore(): RecordStore {
  let text: string | undefined
  return {
    read: async () => text,
    write: async (next) => {
      text = next
    },
  }
}

/**
 * The record as it was left, or an empty one when there is none of this boot. What was launched stays so when the machine
 * is given another ID; only its key is another one then.
 */
export async function openCheckpointer(
  store: RecordStore,
  { machine, bootId }: Pick<Checkpoint, 'machine' | 'bootId'>,
  log: Logger,
): Promise<Checkpointer> {
  let record: Checkpoint = { machine, bootId, launched: {}, starting: [], orders: {}, kept: {} }
  try {
    const text = await store.read()
    const found = text === undefined ? undefined : decodeCheckpoint(text)
    if (found?.bootId === bootId) {
      const { presenceRevision: _, ...units } = found
      record = found.machine === machine ? found : { ...units, machine }
    }
  } catch (error) {
    log.warn('the record of the last run cannot be read', { error: describeError(error).join(': ') })
  }

  let isDirty = false
  let writing: Promise<void> | undefined
  const write = async (): Promise<void> => {
    while (isDirty) {
      isDirty = false
      try {
        await store.write(JSON.stringify(record))
      } catch (error) {
        log.warn('the record of this run cannot be written', { error: describeError(error).join(': ') })
      }
    }
    writing = undefined
  }
  return {
    record: () => record,
    update(change) {
      record = { ...record, ...change }
      isDirty = true
      writing ??= write()
    },
    flushed: async () => {
      await writing
    },
  }
}

/** `undefined` for anything that is not a record: it is as good as none. */
export function decodeCheckpoint(text: string): Checkpoint | undefined {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  if (typeof value !== 'object' || value === null) return undefined
  const { machine, bootId, presenceRevision, launched, starting, orders, kept } = { ...noFields, ...value }
  if (typeof machine !== 'string' || typeof bootId !== 'string') return undefined
  if (typeof launched !== 'object' || launched === null) return undefined
  return {
    machine,
    bootId,
    launched: textsOf(launched),
    // Earlier versions remembered none of these.
    starting: Array.isArray(starting) ? starting.filter((unit) => typeof unit === 'string') : [],
    orders: typeof orders === 'object' && orders !== null ? textsOf(orders) : {},
    kept: typeof kept === 'object' && kept !== null ? textsOf(kept) : {},
    ...(typeof presenceRevision === 'number' ? { presenceRevision } : {}),
  }
}

const textsOf = (fields: object): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(fields).flatMap(([name, text]) => (typeof text === 'string' ? [[name, text] as const] : [])),
  )

const noFields: Readonly<Record<keyof Checkpoint, unknown>> = {
  machine: undefined,
  bootId: undefined,
  presenceRevision: undefined,
  launched: undefined,
  starting: undefined,
  orders: undefined,
  kept: undefined,
}
