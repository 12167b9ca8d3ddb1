/**
 * What the leading engine writes: where units are placed, its lease, what the brake holds, and the removal of unused
 * keys. Every write has a condition, so two engines do no harm. Source: docs/rules/fleet.md §4, §5.1.
 */
import type { Conflict, Kv, KvEntry, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import { releaseTtlSeconds } from './api-writes.ts'
import type { KeyAt, RegistryLease } from './cluster-view.ts'
import { type BrakeRecord, type BrakeRelease, decodeLease, engineVersion } from './codec.ts'
import { createKeyClient, type KeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export type EngineWrites = {
  /** Single keys, for controllers that run on the leader. */
  readonly keys: KeyClient<'engine'>
  /** Places a unit that has no machine yet. */
  readonly schedule: (unit: string, machine: string, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /** Takes a unit from the machine it is on, and keeps which that was. */
  readonly unschedule: (unit: string, machine: string, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>

  readonly readLease: (signal?: AbortSignal) => Promise<RegistryLease | undefined>
  /** Takes or renews the lease, if it stands as it did at `before`; `undefined`: if nobody has it. */
  readonly takeLease: (
    machine: string,
    ttlSeconds: number,
    before: Revision | undefined,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  readonly releaseLease: (revision: Revision, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /** Raises the engine version from `present` (0: not there) to ours. */
  readonly raiseEngineVersion: (present: number, signal?: AbortSignal) => Promise<void>

  /** Tells everybody what the brake holds back; `undefined`: nothing. */
  readonly writeBrake: (record: BrakeRecord | undefined, signal?: AbortSignal) => Promise<Revision | undefined>
  /** Leaves some machines of a release, for another ten minutes, or none; a conflict when it is another by now. */
  readonly narrowBrakeRelease: (
    before: BrakeRelease,
    machines: readonly string[],
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>

  /** The stored notices by machine. */
  readonly readAssignments: (signal: AbortSignal) => Promise<Map<string, Pick<KvEntry, 'value' | 'revision'>>>
  /** Replaces the notice of a machine, if it is still of the revision `before`; `undefined` stands for none. */
  readonly swapAssignment: (
    machine: string,
    before: Revision | undefined,
    after: string | undefined,
    signal: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>

  /** Removes a text, provided nobody wrote it again since `revision`. */
  readonly removeText: (hash: string, revision: Revision, signal?: AbortSignal) => Promise<Result<Revision, Conflict>>
  /** Removes keys that belong to no unit, except those that were written again meanwhile: a unit is being created. */
  readonly removeLeftovers: (keys: readonly KeyAt[], signal?: AbortSignal) => Promise<void>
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
