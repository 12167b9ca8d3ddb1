/**
 * The leader's writes: placements, its lease, the brake's state, assignments and garbage collection. Placements and the
 * lease are conditional writes, so two engines that both act do no harm. Source: docs/rules/fleet.md §4, §5.1.
 */
import type { Conflict, Kv, KvEntry, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import { releaseTtlSeconds } from './api-writes.ts'
import type { KeyRevision, RegistryLease } from './cluster-view.ts'
import { type BrakeRecord, type BrakeRelease, decodeLease, engineVersion } from './codec.ts'
import { createKeyClient, type KeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export type EngineWrites = {
  /** Single keys, for controllers that run on the leader. */
  readonly keys: KeyClient<'engine'>
  /** Places a unit that has no machine yet. */
  readonly schedule: (unit: string, machine: string, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /** Unschedules a unit if it is still on that machine, and records the machine in `came-from`. */
  readonly unschedule: (unit: string, machine: string, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>

  readonly readLease: (signal?: AbortSignal) => Promise<RegistryLease | undefined>
  /** Takes or renews the lease if its revision is still `before`, or if it is absent for `undefined`. */
  readonly takeLease: (
    machine: string,
    ttlSeconds: number,
    before: Revision | undefined,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  readonly releaseLease: (revision: Revision, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /** Raises the stored engine version from `present` (0 if the key is absent) to this engine's. */
  readonly raiseEngineVersion: (present: number, signal?: AbortSignal) => Promise<void>

  /** Publishes the brake's state; `undefined` deletes it. */
  readonly writeBrake: (record: BrakeRecord | undefined, signal?: AbortSignal) => Promise<Revision | undefined>
  /**
   * Reduces a release to these machines and renews its TTL, or deletes it if there are none. Returns a conflict if it
   * has changed.
   */
  readonly narrowBrakeRelease: (
    before: BrakeRelease,
    machines: readonly string[],
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>

  /** Reads the stored assignment of each machine. */
  readonly readAssignments: (signal: AbortSignal) => Promise<Map<string, Pick<KvEntry, 'value' | 'revision'>>>
  /**
   * Replaces a machine's assignment if its revision is still `before`. `undefined` means absent, for both arguments.
   */
  readonly swapAssignment: (
    machine: string,
    before: Revision | undefined,
    after: string | undefined,
    signal: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>

  /** Deletes a text, unless it was written again after `revision`. */
  readonly removeText: (hash: string, revision: Revision, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /**
   * Deletes keys that belong to no unit. A key that was written again meanwhile is kept, because its unit is being
   * created.
   */
  readonly removeLeftovers: (keys: readonly KeyRevision[], signal?: AbortSignal) => Promise<void>
}

export function createEngineWrites(kv: Kv, keyspace: Keyspace): EngineWrites {
  const keys = createKeyClient(kv, keyspace, 'engine')
  return {
    keys,
    schedule: (unit, machine, signal) => keys.target(unit).put(machine, { onlyIf: { kind: 'absent' }, signal }),
    async unschedule(unit, machine, signal) {
      const taken = await keys.target(unit).delete({ onlyIf: { kind: 'value', value: machine }, signal })
      if (taken.ok) await keys.cameFrom(unit).put(machine, { signal })
      return taken
    },

    async readLease(signal) {
      const entry = await kv.get(keyspace.engineLease, signal)
      if (entry === undefined) return undefined
      return { ...decodeLease(entry.value), revision: entry.revision, ttlSeconds: entry.ttlSeconds }
    },
    takeLease: (machine, ttlSeconds, before, signal) =>
      keys.engineLease().put(
        { machine, version: engineVersion },
        {
          onlyIf: before === undefined ? { kind: 'absent' } : { kind: 'revision', revision: before },
          ttlSeconds,
          signal,
        },
      ),
    releaseLease: (revision, signal) => keys.engineLease().delete({ onlyIf: { kind: 'revision', revision }, signal }),
    async raiseEngineVersion(present, signal) {
      const key = keys.engineVersion()
      const raised = await key.put(engineVersion, { onlyIf: key.holds(present), signal })
      if (raised.ok || raised.error.found !== undefined) return
      await key.put(engineVersion, { onlyIf: { kind: 'absent' }, signal })
    },

    async writeBrake(record, signal) {
      const written =
        record === undefined ? await keys.brake().delete({ signal }) : await keys.brake().put(record, { signal })
      return written.ok ? written.value : undefined
    },
    narrowBrakeRelease(before, machines, signal) {
      const key = keys.brakeRelease()
      const onlyIf = key.holds(before)
      if (machines.length === 0) return key.delete({ onlyIf, signal })
      return key.put({ machines }, { onlyIf, ttlSeconds: releaseTtlSeconds, signal })
    },

    async readAssignments(signal) {
      const { entries } = await kv.range(keyspace.slices, signal)
      return new Map(
        entries.flatMap(({ key, value, revision }) => {
          const machine = key.split('/').at(-2) ?? ''
          return key === keyspace.assignment(machine) ? [[machine, { value, revision }] as const] : []
        }),
      )
    },
    swapAssignment(machine, before, after, signal) {
      const onlyIf =
        before === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision: before } as const)
      const key = keys.assignment(machine)
      return after === undefined ? key.delete({ onlyIf, signal }) : key.put(after, { onlyIf, signal })
    },

    removeText: (hash, revision, signal) =>
      keys.unitText(hash).delete({ onlyIf: { kind: 'revision', revision }, signal }),
    async removeLeftovers(leftovers, signal) {
      for (const { key, revision } of leftovers)
        await kv.delete(key, { onlyIf: { kind: 'revision', revision }, signal })
    },
  }
}
