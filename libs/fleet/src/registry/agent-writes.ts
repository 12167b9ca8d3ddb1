/**
 * What a machine writes about itself and its units. All of it expires, so it is written again and again. If it has not
 * changed, this is a refresh, which wakes no other machine. Source: docs/rules/fleet.md §6.4, §7.
 */
import type { Conflict, Key, Kv, Precondition, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import {
  decodeUnitState,
  type EndedRun,
  encodeEndedRun,
  encodeMachine,
  encodeUnitState,
  type MachineObject,
  type UnitState,
} from './codec.ts'
import type { Keyspace } from './keyspace.ts'

export type AgentWrites = {
  /** Registers the machine, or says something new of it. A conflict when the condition does not hold. */
  readonly writeMachine: (
    machine: MachineObject,
    ttlSeconds: number,
    onlyIf: Precondition,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  /** "Still here." A conflict when the key has gone, or says something else. */
  readonly refreshMachine: (
    machine: MachineObject,
    ttlSeconds: number,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  readonly removeMachine: (machine: string, signal?: AbortSignal) => Promise<void>

  /** "I launched it." The key is made; use it only for a unit that is there. */
  readonly startHeartbeat: (unit: string, machine: string, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /** "It is still launched." A conflict when the key has gone, so that a destroyed unit stays destroyed. */
  readonly refreshHeartbeat: (
    unit: string,
    machine: string,
    ttlSeconds: number,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  /** Ends it, if it is this machine's. */
  readonly stopHeartbeat: (unit: string, machine: string, signal?: AbortSignal) => Promise<void>

  readonly publishState: (unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /** The state is as it was published. What is gone is written again. */
  readonly refreshState: (unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal) => Promise<void>
  /** Removes this machine's state of the unit and no other's. */
  readonly removeState: (unit: string, machine: string, signal?: AbortSignal) => Promise<void>
  /** Keeps how a unit ended; `undefined`: it has not. */
  readonly keepEnd: (unit: string, end: EndedRun | undefined, signal?: AbortSignal) => Promise<void>
}

export function createAgentWrites(kv: Kv, keyspace: Keyspace, { hasLegacyStates = true } = {}): AgentWrites {
  const refresh = (
    key: Key,
    value: string,
    ttlSeconds: number,
    signal: AbortSignal | undefined,
  ): Promise<Result<Revision, Conflict>> =>
    kv.put(key, value, { isRefresh: true, onlyIf: { kind: 'value', value }, ttlSeconds, signal })

  /** The state as original readers know it: one for the unit, of whichever machine wrote last. */
  const legacyValue = ({ report: _, ...state }: UnitState): string => encodeUnitState(state)

  return {
    writeMachine: (machine, ttlSeconds, onlyIf, signal) =>
      kv.put(keyspace.machine(machine.id), encodeMachine(machine), { onlyIf, ttlSeconds, signal }),
    refreshMachine: (machine, ttlSeconds, signal) =>
      refresh(keyspace.machine(machine.id), encodeMachine(machine), ttlSeconds, signal),
    async removeMachine(machine, signal) {
      await kv.delete(keyspace.machine(machine), { signal })
    },

    async startHeartbeat(unit, machine, ttlSeconds, signal) {
      await kv.put(keyspace.heartbeat(unit), machine, { ttlSeconds, signal })
    },
    refreshHeartbeat: (unit, machine, ttlSeconds, signal) =>
      refresh(keyspace.heartbeat(unit), machine, ttlSeconds, signal),
    async stopHeartbeat(unit, machine, signal) {
      await kv.delete(keyspace.heartbeat(unit), { onlyIf: { kind: 'value', value: machine }, signal })
    },

    async publishState(unit, state, ttlSeconds, signal) {
      if (hasLegacyStates) await kv.put(keyspace.legacyUnitState(unit), legacyValue(state), { ttlSeconds, signal })
      await kv.put(keyspace.unitState(unit, state.machine), encodeUnitState(state), { ttlSeconds, signal })
    },
    async refreshState(unit, state, ttlSeconds, signal) {
      const legacy = keyspace.legacyUnitState(unit)
      const own = keyspace.unitState(unit, state.machine)
      // Where another machine has written since, that stands until it expires.
      if (hasLegacyStates && !(await refresh(legacy, legacyValue(state), ttlSeconds, signal)).ok) {
        await kv.put(legacy, legacyValue(state), { onlyIf: { kind: 'absent' }, ttlSeconds, signal })
      }
      if (!(await refresh(own, encodeUnitState(state), ttlSeconds, signal)).ok) {
        await kv.put(own, encodeUnitState(state), { ttlSeconds, signal })
      }
    },
    async removeState(unit, machine, signal) {
      const legacy = hasLegacyStates ? await kv.get(keyspace.legacyUnitState(unit), signal) : undefined
      const state = legacy === undefined ? undefined : decodeUnitState(legacy.value)
      if (legacy !== undefined && state?.ok === true && state.value.machine === machine) {
        const onlyIf = { kind: 'value', value: legacy.value } as const
        await kv.delete(keyspace.legacyUnitState(unit), { onlyIf, signal })
      }
      await kv.delete(keyspace.unitState(unit, machine), { signal })
    },
    async keepEnd(unit, end, signal) {
      if (end === undefined) await kv.delete(keyspace.ended(unit), { signal })
      else await kv.put(keyspace.ended(unit), encodeEndedRun(end), { signal })
    },
  }
}
