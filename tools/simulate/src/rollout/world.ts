/** What all parts of a simulated rollout share: time, randomness, the store with its view, and the machines' true state. */
import { type ClusterView, createClusterViewReader, createKeyspace, createRegistry } from '@cluster/fleet'
import type { Key, Kv, KvEntry, Precondition, Revision as StoreRevision } from '@cluster/kv'
import { err, ok, seededRandom } from '@cluster/prelude'
import type { Revision } from '@cluster/rollout'
import { DiscreteEventScheduler } from '@cluster/testing/internal/sim'

/** A unit on a machine, as it really is. The store learns of it later, or not at all. */
export type Process = {
  hash: string
  /** The argument of its program. It decides how the process behaves: see `agents.ts`. */
  version: string
  phase: 'loaded' | 'held' | 'starting' | 'ready' | 'draining' | 'failed' | 'skipped' | 'succeeded'
  isOutdated: boolean
  invocation: number
  restarts: number
  order: string | undefined
  readySinceMs: number
}

export type SimMachine = {
  readonly id: string
  isOn: boolean
  /** Whether its agent reaches the store. */
  isConnected: boolean
  /** No check passes on this machine. */
  isSick: boolean
  readonly processes: Map<string, Process>
}

export type World = ReturnType<typeof createWorld>

export const keyspace = createKeyspace()

export function createWorld(seed: number) {
  const timeline = new DiscreteEventScheduler()
  const random = seededRandom(seed)
  const entries = new Map<Key, KvEntry>()
  const reader = createClusterViewReader(keyspace)
  const listeners: ((
    change: { keys: ReturnType<typeof keyspace.parse>[] } & ReturnType<typeof reader.takeChanged>,
  ) => void)[] = []
  const transcript: string[] = []
  let changed = new Set<Key>()
  let revision = 0 as StoreRevision
  let view = reader.read([], revision)

  const holds = (found: KvEntry | undefined, onlyIf: Precondition | undefined): boolean => {
    if (onlyIf === undefined) return true
    if (onlyIf.kind === 'value') return found?.value === onlyIf.value
    return onlyIf.kind === 'revision'
      ? found?.revision === onlyIf.revision
      : (found === undefined) === (onlyIf.kind === 'absent')
  }

  /** Sets a key, or deletes it for `undefined`. No key expires by itself. */
  function write(key: Key, value: string | undefined, onlyIf?: Precondition) {
    const found = entries.get(key)
    if (!holds(found, onlyIf) || (value ?? found) === undefined) return err({ kind: 'conflict', key, found } as const)
    revision = (revision + 1) as StoreRevision
    if (value === undefined) entries.delete(key)
    else entries.set(key, { key, value, revision })
    if (value !== found?.value) changed.add(key)
    return ok(revision)
  }

  /** A connection whose writes go through `send`. By default they take effect before the call returns. */
  const connect = (send: typeof write = write): Kv => ({
    get: async (key) => entries.get(key),
    range: async (prefix) => ({
      revision,
      entries: [...entries.values()].filter(({ key }) => key.startsWith(`${prefix}/`)),
    }),
    put: async (key, value, options) => send(key, value, options?.onlyIf),
    delete: async (key, options) => send(key, undefined, options?.onlyIf),
    deletePrefix: () => Promise.reject(new Error('the leader deletes single keys only')),
    watch() {
      throw new Error('the simulation has no watch')
    },
  })

  const between = (least: number, most: number): number => least + Math.floor(random.next() * (most - least + 1))
  return {
    timeline,
    entries,
    write,
    connect,
    registry: createRegistry(connect(), keyspace, { isAgent: true }),
    machines: [] as SimMachine[],
    revisions: new Map<string, Revision>(),
    store: { isUp: true },
    transcript,
    reached: new Set<string>(),
    between,
    chance: (probability: number): boolean => random.next() < probability,
    pick: <Item>(items: readonly Item[]): Item | undefined => items[between(0, items.length - 1)],
    say: (line: string): void => void transcript.push(`${(timeline.nowMs / 1000).toFixed(3).padStart(8)} ${line}`),
    onChange: (listener: (typeof listeners)[number]): void => void listeners.push(listener),
    /** The view of the store as it is now. The listeners hear of the changes since the last call. */
    view(): ClusterView {
      if (changed.size === 0) return view
      const keys = changed
      changed = new Set()
      view = reader.update(keys, entries, revision)
      const change = { keys: Array.from(keys, keyspace.parse), ...reader.takeChanged() }
      for (const listener of listeners) listener(change)
      return view
    },
  }
}

/** The version in a unit file of `applications.ts`. */
export const versionOf = (text: string | undefined): string => /program (\S+)/.exec(text ?? '')?.[1] ?? ''

/** The text that the registry gives a unit on a machine. */
export function textOn({ units, unitTexts, records }: ClusterView, unit: string, machine: string) {
  const hash = records.machineText.get(`${unit}/${machine}`) ?? units.get(unit)?.hash ?? ''
  return { hash, text: unitTexts.get(hash)?.text }
}
