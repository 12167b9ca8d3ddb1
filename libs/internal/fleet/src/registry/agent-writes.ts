/**
 * The agent's writes: the machine key, and the states and heartbeats of its units. These keys have a TTL. An unchanged
 * one is renewed with a refresh, which wakes no watcher. Source: docs/rules/fleet.md §6.4, §7.
 */
import type { Kv, KvEntry, Precondition } from '@cluster/kv'
import { isClusterError } from '@cluster/prelude'
import { decodeUnitState, type MachineObject, type UnitState } from './codec.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { briefUnitReport } from './stored-value.ts'

/** A key is leased from its first write on, or its first refresh would be a write, which a full store refuses. */
const leased = (ttlSeconds: number, signal: AbortSignal | undefined) => ({ ttlSeconds, isLeased: true, signal })

/** @param isAgent leaves out fleet's `state/UNIT` keys: they name no machine, so an agent may not write them */
export function createAgentWrites(kv: Kv, keyspace: Keyspace, isAgent: boolean) {
  const keys = createKeyClient(kv, keyspace, 'agent')
  const withoutReport = ({ report: _, ...state }: UnitState): UnitState => state

  async function putState(unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal): Promise<void> {
    const key = keys.unitState(unit, state.machine)
    try {
      await key.put(state, leased(ttlSeconds, signal))
    } catch (error) {
      if (!isClusterError(error, 'kv/refused') || state.report?.reason === undefined) throw error
      // The agent's quota may have no room for a log tail, and the failure itself must still be published.
      await key.put({ ...state, report: briefUnitReport(state.report) }, leased(ttlSeconds, signal))
    }
  }

  return {
    /** Typed access to individual registry keys, for writes that need no particular order. */
    keys,
    /** Writes the machine key. Returns a conflict if the precondition fails. */
    writeMachine: (machine: MachineObject, ttlSeconds: number, onlyIf: Precondition, signal?: AbortSignal) =>
      keys.machine(machine.id).put(machine, { onlyIf, ...leased(ttlSeconds, signal) }),
    /** Writes an existing machine key with a TTL that no heartbeat will renew. */
    extendMachine: (machine: MachineObject, ttlSeconds: number, signal?: AbortSignal) =>
      keys.machine(machine.id).put(machine, { onlyIf: { kind: 'present' }, ttlSeconds, signal }),
    /** Gives a machine key a new revision and TTL. After that, a refresh with another TTL changes the revision again. */
    rewriteMachine: ({ key, value, revision }: KvEntry, ttlSeconds: number, signal?: AbortSignal) =>
      kv.put(key, value, { onlyIf: { kind: 'revision', revision }, ttlSeconds, signal }),
    /** Renews the TTL of the machine key. Returns a conflict if the key is gone or has another value. */
    refreshMachine: (machine: MachineObject, ttlSeconds: number, signal?: AbortSignal) =>
      keys.machine(machine.id).refresh(machine, ttlSeconds, signal),
    /** Deletes the unit's heartbeat if it names this machine. */
    stopHeartbeat: (unit: string, machine: string, signal?: AbortSignal) =>
      keys.heartbeat(unit).delete({ onlyIf: { kind: 'value', value: machine }, signal }),

    async publishState(unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal): Promise<void> {
      // No reader needs both keys, so they share a flush. Both writes end before the next state is written.
      const outcomes = await Promise.allSettled([
        !isAgent && keys.legacyUnitState(unit).put(withoutReport(state), leased(ttlSeconds, signal)),
        putState(unit, state, ttlSeconds, signal),
      ])
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
    },
    /** Renews the TTL of an unchanged state, or writes it again if it has expired. */
    async refreshState(unit: string, state: UnitState, ttlSeconds: number, signal?: AbortSignal): Promise<void> {
      const legacy = keys.legacyUnitState(unit)
      const own = keys.unitState(unit, state.machine)
      // If another machine has overwritten the legacy `state/N` key, its value stays until it expires. A refresh that
      // fails may be logged like a write, so the key is read first.
      const holder = isAgent ? undefined : ((await legacy.get(signal))?.machine ?? state.machine)
      if (holder === state.machine && !(await legacy.refresh(withoutReport(state), ttlSeconds, signal)).ok) {
        await legacy.put(withoutReport(state), { onlyIf: { kind: 'absent' }, ttlSeconds, signal })
      }
      if (!(await own.refresh(state, ttlSeconds, signal)).ok) await putState(unit, state, ttlSeconds, signal)
    },
    /** Deletes this machine's state of the unit, and leaves those of other machines. */
    async removeState(unit: string, machine: string, signal?: AbortSignal): Promise<void> {
      const legacy = isAgent ? undefined : await kv.get(keyspace.legacyUnitState(unit), signal)
      const state = legacy && decodeUnitState(legacy.value)
      if (legacy !== undefined && state?.ok === true && state.value.machine === machine) {
        await keys.legacyUnitState(unit).delete({ onlyIf: { kind: 'value', value: legacy.value }, signal })
      }
      await keys.unitState(unit, machine).delete({ signal })
    },
  }
}
