/**
 * The API's writes to the registry. A change of several keys is ordered so that readers never see it half done. Source:
 * docs/rules/fleet.md §4, traps 2, 3, 7.
 */

import type { Kv } from '@cluster/kv'
import type { TargetState } from '@cluster/scheduler'
import { FleetError } from '../errors.ts'
import type { RegistryUnit } from './cluster-view.ts'
import {
  type AccessRules,
  type Cordon,
  decodeAccessRules,
  decodeJobObject,
  encodeAccessRules,
  type JobObject,
} from './codec.ts'
import { atRevision, createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { registryLimits } from './stored-value.ts'

/** A unit's name, the text of its unit file, and the hash of that text. */
export type UnitContent = JobObject & { readonly text: string }

/** TTL of an operator's release of the reschedule brake. The engine deletes it earlier, once the units have moved. */
export const brakeReleaseTtlSeconds = 600

/** Start, stop and restart commands expire, so that a machine that returns after a long outage runs no stale ones. */
export const orderTtlSeconds = 30

/** The unit as it was read before a change. */
type UnitBefore = Pick<RegistryUnit, 'targetState' | 'ended'>

export function createApiWrites(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'api')
  /** Stores the unit file under its hash, unless that key exists: the same hash means the same content. */
  const writeText = ({ hash, text }: UnitContent, signal?: AbortSignal) =>
    keys.unitText(hash).put(text, { onlyIf: { kind: 'absent' }, signal })

  /**
   * Rewrites an existing unit file after the unit that refers to it. The garbage collector may just have deleted the
   * file or be about to; the new revision restores it and makes the collector's conditional delete fail.
   */
  const keepText = ({ hash, text }: UnitContent, signal?: AbortSignal) => keys.unitText(hash).put(text, { signal })

  /**
   * A stop deletes the unit's completion record, so that the unit runs again when it is next launched. The record must
   * not disappear while the target state is `launched`, because the agent would run the unit at once.
   */
  async function setTargetState(unit: string, targetState: TargetState, before?: UnitBefore, signal?: AbortSignal) {
    const isLaunch = targetState === 'launched'
    // A stop that was interrupted between its two writes has left the record.
    const hasStaleRecord = before?.ended !== undefined && before.targetState !== 'launched'
    if (isLaunch && hasStaleRecord) await keys.ended(unit).delete({ signal })
    await keys.targetState(unit).put(targetState, { signal })
    if (!isLaunch) await keys.ended(unit).delete({ signal })
  }

  return {
    /** Typed access to individual registry keys, for reads and writes that need no particular order. */
    keys,
    /** Creates a unit. Its `object` key is written last, because readers ignore its other keys until that exists. */
    async createUnit(content: UnitContent, targetState: TargetState, signal?: AbortSignal): Promise<void> {
      const [written] = await Promise.all([
        writeText(content, signal),
        // Unlike fleet (docs/rules/fleet.md trap 7), write the target state first, so no reader sees a unit without it.
        setTargetState(content.name, targetState, undefined, signal),
      ])
      await keys.jobObject(content.name).put(content, { signal })
      if (!written.ok) await keepText(content, signal)
    },
    /** Replaces the text and target state of an existing unit. */
    async replaceUnit(content: UnitContent, targetState: TargetState, signal?: AbortSignal): Promise<void> {
      const written = await writeText(content, signal)
      // In this order, an agent runs neither the new text before a stop, nor the old text after a launch.
      if (targetState !== 'launched') await setTargetState(content.name, targetState, undefined, signal)
      await keys.jobObject(content.name).put(content, { signal })
      if (targetState === 'launched') await setTargetState(content.name, targetState, undefined, signal)
      if (!written.ok) await keepText(content, signal)
    },
    /**
     * Writes a unit only if it has the hash `before`, or does not exist for `undefined`. Returns whether it did. The
     * compare-and-set of `object` comes first, unlike above, because the loser of a race must not set the target state.
     * Without `targetState`, that key is not written.
     */
    async swapUnit(
      content: UnitContent,
      targetState: TargetState | undefined,
      before: string | undefined,
    ): Promise<boolean> {
      const [written, entry] = await Promise.all([writeText(content), kv.get(keyspace.jobObject(content.name))])
      const found = entry && decodeJobObject(entry.value)
      if (found === undefined ? before !== undefined : !found.ok || found.value.hash !== before) return false
      if (!(await keys.jobObject(content.name).put(content, { onlyIf: atRevision(entry?.revision) })).ok) return false
      if (targetState !== undefined) await setTargetState(content.name, targetState)
      if (!written.ok) await keepText(content)
      return true
    },
    /** Stores a unit file that a request is about to refer to. */
    keepText,
    setTargetState,
    /**
     * Deletes the unit's keys, if it exists. Its unit file stays, because other units may share it.
     */
    destroyUnit: (unit: string, signal?: AbortSignal) => kv.deletePrefix(keyspace.job(unit), signal),
    /** Sets one metadata value of a machine. `''` removes it, even if the machine's own configuration sets it. */
    setMetadata: (machine: string, name: string, value: string, signal?: AbortSignal) =>
      keys.machineMetadata(machine, name).put(value, { signal }),
    /** Cordons a machine, whether it is registered or not; `undefined` uncordons it. */
    setCordon: (machine: string, cordon: Cordon | undefined, signal?: AbortSignal) =>
      keys.cordon(machine).set(cordon, { signal }),
    /**
     * Updates the access rules with a compare-and-set loop, and deletes the password hashes that are no longer used.
     * @param change is called again with the new rules after a conflict
     */
    async changeAccess(change: (rules: AccessRules) => AccessRules, signal?: AbortSignal): Promise<void> {
      for (;;) {
        const entry = await kv.get(keyspace.access, signal)
        const onlyIf = atRevision(entry?.revision)
        const before = decodeAccessRules(entry?.value)
        const after = change(before)
        // Readers treat a longer value as "nobody has a role".
        if (encodeAccessRules(after).length > registryLimits.valueLengthMax) {
          const hint = 'nothing was changed; remove users with "fleetctl auth revoke USER"'
          throw new FleetError('fleet/too-many-users', 'there is no room for more users or logins', { hint })
        }
        if (!(await keys.access().put(after, { onlyIf, signal })).ok) continue
        for (const [name, { passwordId: id }] of before.users) {
          if (id !== undefined && after.users.get(name)?.passwordId !== id) await keys.password(id).delete({ signal })
        }
        return
      }
    },
  }
}
