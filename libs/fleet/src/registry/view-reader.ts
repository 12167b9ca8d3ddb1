/**
 * Turns entries of the registry into the state of the cluster. After a change, it reads only what the changed keys
 * stand for. Pure. Source: docs/rules/fleet.md §3.1, §4 "Reading rules", traps 1, 2, 6, 7, 56.
 */
import type { Key, KvEntry, Revision } from '@cluster/kv'
import { forEachYielding, runSync, type Yielding } from '../yielding.ts'
import type { ClusterView, KeyAt } from './cluster-view.ts'
import { decodeLease } from './codec.ts'
import type { Keyspace } from './keyspace.ts'
import { createViewMachines } from './view-machines.ts'
import { createViewProblems } from './view-problems.ts'
import { createViewRecords } from './view-records.ts'
import { createViewStates } from './view-states.ts'
import { createViewUnits } from './view-units.ts'

/** What a view shows differently from an earlier one, or may. */
export type ChangedNames = {
  /** Names of units that came, went, or have another text, target state or place. */
  readonly units: ReadonlySet<string>
  /** IDs of machines that came, went, or have other metadata or another cordon. */
  readonly machines: ReadonlySet<string>
}

export type ViewReader = {
  /** The view of exactly these entries. Each is compared with what it was at the last call. */
  readonly read: (entries: Iterable<KvEntry>, revision: Revision) => ClusterView
  /** The same with pauses, in which neither the entries may change nor the reader be asked for anything else. */
  readonly readYielding: (entries: Iterable<KvEntry>, revision: Revision) => Yielding<ClusterView>
  /**
   * The view after changes of these keys: as `read` of all entries gives it, at the price of the changes and of copying
   * the maps they are in.
   *
   * @param changedKeys every key that appeared, vanished or got another value since the last call of either
   * @param entries all entries
   */
  readonly update: (changedKeys: Iterable<Key>, entries: ReadonlyMap<Key, KvEntry>, revision: Revision) => ClusterView
  /** The same with pauses; see `readYielding`. */
  readonly updateYielding: (
    changedKeys: Iterable<Key>,
    entries: ReadonlyMap<Key, KvEntry>,
    revision: Revision,
  ) => Yielding<ClusterView>
  /** What the views since the last call of this show differently. */
  readonly takeChanged: () => ChangedNames
}

/** So many keys, or units, are read before others get their turn: some milliseconds in a process that just began. */
const batchSize = 128

/** A reader of views; it keeps what it read from one call to the next. */
export function createViewReader(keyspace: Keyspace): ViewReader {
  const known = new Map<Key, string>()
  const problems = createViewProblems()
  const units = createViewUnits(problems)
  const machines = createViewMachines(problems)
  const states = createViewStates(problems)
  const records = createViewRecords(problems)
  let touchedUnits = new Set<string>()
  let touchedMachines = new Set<string>()

  /** Takes one key as it is now; what depends on it is read later. */
  const take = (key: Key, entry: KvEntry | undefined): void => {
    if (entry !== undefined) known.set(key, entry.value)
    else {
      known.delete(key)
      problems.report(key, undefined)
    }
    const meaning = keyspace.parse(key)
    switch (meaning.kind) {
      case 'unit-text':
      case 'job-object':
      case 'target-state':
      case 'target':
      case 'heartbeat':
      case 'ended':
      case 'came-from':
        units.take(meaning, entry)
        break
      case 'unit-state':
      case 'order':
        states.take(meaning, entry)
        break
      case 'machine':
      case 'machine-metadata':
      case 'cordon':
        machines.take(meaning, entry)
        break
      default:
        records.take(meaning, entry)
    }
  }

  function* settle(): Yielding<void> {
    for (const unit of yield* units.settle(batchSize)) touchedUnits.add(unit)
    for (const machine of yield* machines.settle(batchSize)) touchedMachines.add(machine)
    yield* states.settle(batchSize)
  }

  /** Revisions move when a value is written again, which is no change: they are looked up. */
  const viewOf = (entries: ReadonlyMap<Key, KvEntry>, revision: Revision): ClusterView => {
    const at = (key: Key): KeyAt => ({ key, revision: entries.get(key)?.revision ?? revision })
    const stored = records.snapshot()
    const lease = entries.get(keyspace.engineLease)
    return {
      revision,
      ...units.snapshot(),
      leftovers: units.leftovers(at),
      ...machines.snapshot(),
      records: stored,
      brake: stored.brake.get(''),
      brakeRelease: stored.brakeRelease.get(''),
      ...states.snapshot(),
      lease: lease && { ...decodeLease(lease.value), revision: lease.revision, ttlSeconds: lease.ttlSeconds },
      engineVersion: stored.engineVersion.get('') ?? 0,
      unreferencedTexts: new Map(
        Array.from(units.unusedTexts(), (hash) => [hash, at(keyspace.unitText(hash)).revision]),
      ),
      problems: problems.list(),
    }
  }

  function* readYielding(entries: Iterable<KvEntry>, revision: Revision): Yielding<ClusterView> {
    const fresh = new Map<Key, KvEntry>()
    yield* forEachYielding(entries, batchSize, (entry) => {
      fresh.set(entry.key, entry)
      if (known.get(entry.key) !== entry.value) take(entry.key, entry)
    })
    const gone = [...known.keys()].filter((key) => !fresh.has(key))
    yield* forEachYielding(gone, batchSize, (key) => take(key, undefined))
    yield* settle()
    return viewOf(fresh, revision)
  }

  function* updateYielding(
    changedKeys: Iterable<Key>,
    entries: ReadonlyMap<Key, KvEntry>,
    revision: Revision,
  ): Yielding<ClusterView> {
    yield* forEachYielding(changedKeys, batchSize, (key) => take(key, entries.get(key)))
    yield* settle()
    return viewOf(entries, revision)
  }

  return {
    readYielding,
    updateYielding,
    read: (entries, revision) => runSync(readYielding(entries, revision)),
    update: (changedKeys, entries, revision) => runSync(updateYielding(changedKeys, entries, revision)),
    takeChanged() {
      const touched = { units: touchedUnits, machines: touchedMachines }
      touchedUnits = new Set()
      touchedMachines = new Set()
      return touched
    },
  }
}
