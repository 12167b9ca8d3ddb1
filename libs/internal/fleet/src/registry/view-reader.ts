/**
 * Builds a `ClusterView` from the registry's entries. After a change it decodes only the changed keys. Pure. Source:
 * docs/rules/fleet.md §3.1, §4 "Reading rules", traps 1, 2, 6, 7, 56.
 */

import type { Key, KvEntry, Revision } from '@cluster/kv'
import { runSync } from '@cluster/scheduler/internal'
import { entryWeight, forEachYielding, type YieldingComputation } from '../yielding.ts'
import { stepRequest } from './application-codecs.ts'
import { type ClusterView, decodeEngineLeaseEntry, type KeyRevision } from './cluster-view.ts'
import type { Keyspace } from './keyspace.ts'
import { createMachineKeyDecoder } from './view-machines.ts'
import { createInvalidKeyTracker } from './view-problems.ts'
import { createSimpleKeyDecoder } from './view-records.ts'
import { createUnitStateKeyDecoder } from './view-states.ts'
import { createUnitKeyDecoder } from './view-units.ts'

/** The units and machines that may differ between two views. */
export type ChangedUnitsAndMachines = {
  /** Names of units that were created or destroyed, or whose text, target state or machine has changed. */
  readonly units: ReadonlySet<string>
  /** IDs of machines that have joined or left, or whose metadata or cordon has changed. */
  readonly machines: ReadonlySet<string>
}

/** Number of keys or units between two yields. A batch takes a few milliseconds before the JIT has warmed up. */
const batchSize = 128

/** Creates a view reader. It caches decoded values from one call to the next. */
export function createClusterViewReader(keyspace: Keyspace) {
  const known = new Map<Key, string>()
  const problems = createInvalidKeyTracker()
  const units = createUnitKeyDecoder(problems)
  const machines = createMachineKeyDecoder(problems)
  const states = createUnitStateKeyDecoder(problems)
  const records = createSimpleKeyDecoder(problems)
  let touched = { units: new Set<string>(), machines: new Set<string>() }

  /** Applies the current entry of a key. Derived values are rebuilt later, in `settle`. */
  const take = (key: Key, entry: KvEntry | undefined) => {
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
        return units.take(meaning, entry)
      case 'machine-text':
        records.take(meaning, entry)
        return units.takeTextReference(meaning.unit, key, entry?.value)
      case 'step-request': {
        records.take(meaning, entry)
        const request = entry && stepRequest.decode(entry.value)
        return units.takeTextReference(meaning.unit, key, request?.ok ? request.value.hash : undefined)
      }
      case 'unit-state':
      case 'order':
        return states.take(meaning, entry)
      case 'machine':
      case 'machine-metadata':
      case 'certified-address':
      case 'cordon':
        return machines.take(meaning, entry)
      case 'certification-required':
        return machines.takeCertificationRequired(entry)
      case 'reboot-slots':
        records.take(meaning, entry)
        return machines.takeRebootSlots(entry)
      default:
        records.take(meaning, entry)
    }
  }

  function* settle(): YieldingComputation<void> {
    for (const unit of yield* units.settle(batchSize)) touched.units.add(unit)
    const changed = [...(yield* machines.settle(batchSize))]
    for (const machine of changed) touched.machines.add(machine)
    yield* states.settle(
      batchSize,
      changed.map((id) => [id, machines.bootIdOf(id)]),
    )
  }

  /** Revisions are looked up in `entries`, because rewriting a key with the same value changes only its revision. */
  const viewOf = (entries: ReadonlyMap<Key, KvEntry>, revision: Revision): ClusterView => {
    const at = (key: Key): KeyRevision => ({ key, revision: entries.get(key)?.revision ?? revision })
    const stored = records.snapshot()
    return {
      revision,
      ...units.snapshot(),
      leftovers: units.leftovers(at),
      ...machines.snapshot(),
      records: stored,
      brake: stored.brake.get(''),
      brakeRelease: stored.brakeRelease.get(''),
      ...states.snapshot(),
      lease: decodeEngineLeaseEntry(entries.get(keyspace.engineLease)),
      engineVersion: stored.engineVersion.get('') ?? 0,
      unreferencedTexts: new Map(
        Array.from(units.unusedTexts(), (hash) => [hash, at(keyspace.unitText(hash)).revision]),
      ),
      problems: problems.list(),
    }
  }

  function* readYielding(entries: Iterable<KvEntry>, revision: Revision): YieldingComputation<ClusterView> {
    const fresh = new Map<Key, KvEntry>()
    const takeIfChanged = (entry: KvEntry): void => {
      fresh.set(entry.key, entry)
      if (known.get(entry.key) !== entry.value) take(entry.key, entry)
    }
    yield* forEachYielding(entries, batchSize, takeIfChanged, entryWeight)
    const gone = [...known.keys()].filter((key) => !fresh.has(key))
    yield* forEachYielding(gone, batchSize, (key) => take(key, undefined))
    yield* settle()
    return viewOf(fresh, revision)
  }

  function* updateYielding(
    changedKeys: Iterable<Key>,
    entries: ReadonlyMap<Key, KvEntry>,
    revision: Revision,
  ): YieldingComputation<ClusterView> {
    yield* forEachYielding(
      changedKeys,
      batchSize,
      (key) => take(key, entries.get(key)),
      (key) => entryWeight(entries.get(key)),
    )
    yield* settle()
    return viewOf(entries, revision)
  }

  return {
    /** Like `read`, but yields. Until it is finished, the entries must not change and no other method may be called. */
    readYielding,
    /** Like `update`, but yields; see `readYielding`. */
    updateYielding,
    /** Builds the view of exactly these entries. Only values that differ from the last call are decoded. */
    read: (entries: Iterable<KvEntry>, revision: Revision): ClusterView => runSync(readYielding(entries, revision)),
    /**
     * Updates the view for the changed keys. The result equals `read` of all entries, and the cost depends on the
     * changes.
     * @param changedKeys every key that was created, deleted or changed since the last `read` or `update`
     * @param entries all entries
     */
    update: (changedKeys: Iterable<Key>, entries: ReadonlyMap<Key, KvEntry>, revision: Revision): ClusterView =>
      runSync(updateYielding(changedKeys, entries, revision)),
    /** Returns the units and machines that have changed since the last call. */
    takeChanged(): ChangedUnitsAndMachines {
      const taken = touched
      touched = { units: new Set(), machines: new Set() }
      return taken
    },
  }
}
