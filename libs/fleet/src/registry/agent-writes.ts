/**
 * The agent's writes: the machine key, and the states and heartbeats of its units. These keys have a TTL. An unchanged
 * one is renewed with a refresh, which wakes no watcher. Source: docs/rules/fleet.md §6.4, §7.
 */
import type { Conflict, Kv, Precondition, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import { decodeUnitState, type EndedRun, type MachineObject, type UnitState } from './codec.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export type AgentWrites = {
  /** Writes the machine key. Returns a conflict if the precondition fails. */
  readonly writeMachine: (
    machine: MachineObject,
    ttlSeconds: number,
    onlyIf: Precondition,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  /** Renews the TTL of the machine key. Returns a conflict if the key is gone or has another value. */
  readonly refreshMachine: (
    machine: MachineObject,
    ttlSeconds: number,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  readonly removeMachine: (machine: string, signal?: AbortSignal) => Promise<void>

  /** Records that this machine has launched the unit. It creates the key, so call it only for a unit that exists. */
  readonly startHeartbeat: (unit: string, machine: string, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /**
   * Renews the heartbeat's TTL. Returns a conflict if the key is gone, so that it never recreates keys of a destroyed
   * unit.
   */
  readonly refreshHeartbeat: (
    unit: string,
    machine: string,
    ttlSeconds: number,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  /** Deletes the heartbeat if it names this machine. */
  readonly stopHeartbeat: (unit: string, machine: string, signal?: AbortSignal) => Promise<void>

  readonly publishState: (unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /** Renews the TTL of an unchanged state, or writes it again if it has expired. */
  readonly refreshState: (unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /** Deletes this machine's state of the unit, and leaves those of other machines. */
  readonly removeState: (unit: string, machine: string, signal?: AbortSignal) => Promise<void>
  /** Writes the unit's `ended` key; `undefined` deletes it. */
  readonly keepEnd: (unit: string, end: EndedRun | undefined, signal?: AbortSignal) => Promise<void>
}

export function createAgentWrites(kv: Kv, keyspace: Keyspace, { hasLegacyStates = true } = {}): AgentWrites {
  const keys = createKeyClient(kv, keyspace, 'agent')
  const withoutReport = ({ report: _, ...state }: UnitState): UnitState => state

  return {
    writeMachine: (machine, ttlSeconds, onlyIf, signal) =>
      keys.machine(machine.id).put(machine, { onlyIf, ttlSeconds, signal }),
    refreshMachine: (machine, ttlSeconds, signal) => keys.machine(machine.id).refresh(machine, ttlSeconds, signal),
    async removeMachine(machine, signal) {
      await keys.machine(machine).delete({ signal })
    },

    async startHeartbeat(unit, machine, ttlSeconds, signal) {
      await keys.heartbeat(unit).put(machine, { ttlSeconds, signal })
    },
    refreshHeartbeat: (unit, machine, ttlSeconds, signal) => keys.heartbeat(unit).refresh(machine, ttlSeconds, signal),
    async stopHeartbeat(unit, machine, signal) {
      const key = keys.heartbeat(unit)
      await key.delete({ onlyIf: key.holds(machine), signal })
    },

    async publishState(unit, state, ttlSeconds, signal) {
      if (hasLegacyStates) await keys.legacyUnitState(unit).put(withoutReport(state), { ttlSeconds, signal })
      await keys.unitState(unit, state.machine).put(state, { ttlSeconds, signal })
    },
    async refreshState(unit, state, ttlSeconds, signal) {
      const legacy = keys.legacyUnitState(unit)
      const own = keys.unitState(unit, state.machine)
      // If another machine has overwritten the shared key, its value stays until it expires.
      if (hasLegacyStates && !(await legacy.refresh(withoutReport(state), ttlSeconds, signal)).ok) {
        await legacy.put(withoutReport(state), { onlyIf: { kind: 'absent' }, ttlSeconds, signal })
      }
      if (!(await own.refresh(state, ttlSeconds, signal)).ok) await own.put(state, { ttlSeconds, signal })
    },
    async removeState(unit, machine, signal) {
      const legacy = hasLegacyStates ? await kv.get(keyspace.legacyUnitState(unit), signal) : undefined
      const state = legacy === undefined ? undefined : decodeUnitState(legacy.value)
      if (legacy !== undefined && state?.ok === true && state.value.machine === machine) {
        await keys.legacyUnitState(unit).delete({ onlyIf: { kind: 'value', value: legacy.value }, signal })
      }
      await keys.unitState(unit, machine).delete({ signal })
    },
    async keepEnd(unit, end, signal) {
      if (end === undefined) await keys.ended(unit).delete({ signal })
      else await keys.ended(unit).put(end, { signal })
    },
  }
}
