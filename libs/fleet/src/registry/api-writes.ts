/**
 * Writes for the API: what people want from the cluster. If a change needs several keys, their order makes sure that
 * readers never see half of it. Source: docs/rules/fleet.md §4, traps 2, 3, 7.
 */
import type { Conflict, Kv, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import type { TargetState } from '@cluster/scheduler'
import type { RegistryOrder } from './cluster-view.ts'
import { type AccessRules, type Cordon, decodeAccess, type StoredOrder } from './codec.ts'
import { createKeyClient, type KeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export type UnitContent = { readonly name: string /** 40 hex digits. */; readonly hash: string; readonly text: string }

export type ApiWrites = {
  /** Single keys, for reads and writes that need no particular order. */
  readonly keys: KeyClient<'api'>
  /** A new unit. Its object comes last: readers see nothing of it before. */
  readonly createUnit: (content: UnitContent, targetState: TargetState, signal?: AbortSignal) => Promise<void>
  /** New content for a unit that is there. */
  readonly replaceUnit: (content: UnitContent, targetState: TargetState, signal?: AbortSignal) => Promise<void>
  readonly setTargetState: (unit: string, targetState: TargetState, signal?: AbortSignal) => Promise<void>
  /**
   * Has something done once, by one machine or by all that have the unit. A conflict when somebody else has given an
   * order to the same meanwhile.
   *
   * @param before what stands there
   */
  readonly giveOrder: (
    unit: string,
    order: RegistryOrder,
    before: StoredOrder | undefined,
    signal?: AbortSignal,
  ) => Promise<Result<Revision, Conflict>>
  /** Removes everything of the unit but its text, which others may share. Not there: nothing happens. */
  readonly destroyUnit: (unit: string, signal?: AbortSignal) => Promise<void>
  /** Sets a piece of dynamic metadata; `''` hides what the machine itself configured. */
  readonly setMetadata: (machine: string, name: string, value: string, signal?: AbortSignal) => Promise<void>
  /** Keeps further units off a machine, up or not; `undefined`: no longer. */
  readonly setCordon: (machine: string, cordon: Cordon | undefined, signal?: AbortSignal) => Promise<void>
  /** Lets units leave these lost machines for ten minutes at most. */
  readonly releaseBrake: (machines: readonly string[], signal?: AbortSignal) => Promise<void>
  /** Keeps the hash of a password. It counts once `changeAccess` gives its ID to a user. */
  readonly addPassword: (id: string, hash: string) => Promise<void>
  /**
   * Also removes the hashes of passwords that the change ends.
   *
   * @param change may be called again, with what somebody else has written meanwhile
   */
  readonly changeAccess: (change: (rules: AccessRules) => AccessRules, signal?: AbortSignal) => Promise<void>
}

/** How long a release holds at most; it ends sooner, when nothing is left of what it was for. */
export const releaseTtlSeconds = 600

/** A machine that was away for longer does not do what nobody waits for any more. */
const orderTtlSeconds = 30

export function createApiWrites(kv: Kv, keyspace: Keyspace): ApiWrites {
  const keys = createKeyClient(kv, keyspace, 'api')
  /** The text under its hash. There already: nothing happens; the same hash is the same text. */
  const writeText = (content: UnitContent, signal: AbortSignal | undefined): Promise<Result<Revision, Conflict>> =>
    keys.unitText(content.hash).put(content.text, { onlyIf: { kind: 'absent' }, signal })

  /**
   * A text that was there already may have been collected as unreferenced a moment ago, or be about to be. Written
   * again behind the object that refers to it, it is there, and at a revision that no collector has in mind.
   */
  const keepText = async (content: UnitContent, signal: AbortSignal | undefined): Promise<void> => {
    await keys.unitText(content.hash).put(content.text, { signal })
  }

  const writeObject = async (content: UnitContent, signal: AbortSignal | undefined): Promise<void> => {
    await keys.jobObject(content.name).put(content, { signal })
  }

  const setTargetState = async (
    unit: string,
    targetState: TargetState,
    signal: AbortSignal | undefined,
  ): Promise<void> => {
    // Launched again later, it is to run again.
    if (targetState !== 'launched') await keys.ended(unit).delete({ signal })
    await keys.targetState(unit).put(targetState, { signal })
  }

  return {
    keys,
    async createUnit(content, targetState, signal) {
      const [written] = await Promise.all([
        writeText(content, signal),
        // Readers take a unit without this key for one nobody decided on, so it stands there before the unit does (trap 7).
        setTargetState(content.name, targetState, signal),
      ])
      await writeObject(content, signal)
      if (!written.ok) await keepText(content, signal)
    },
    async replaceUnit(content, targetState, signal) {
      const written = await writeText(content, signal)
      await writeObject(content, signal)
      await setTargetState(content.name, targetState, signal)
      if (!written.ok) await keepText(content, signal)
    },
    setTargetState,
    giveOrder(unit, { machine, ...order }, before, signal) {
      const key = keys.order(unit, machine)
      return key.put(order, { onlyIf: key.holds(before), ttlSeconds: orderTtlSeconds, signal })
    },
    async destroyUnit(unit, signal) {
      await kv.deletePrefix(keyspace.job(unit), signal)
    },
    async setMetadata(machine, name, value, signal) {
      await keys.machineMetadata(machine, name).put(value, { signal })
    },
    async setCordon(machine, cordon, signal) {
      if (cordon === undefined) await keys.cordon(machine).delete({ signal })
      else await keys.cordon(machine).put(cordon, { signal })
    },
    async releaseBrake(machines, signal) {
      await keys.brakeRelease().put({ machines }, { ttlSeconds: releaseTtlSeconds, signal })
    },
    async addPassword(id, hash) {
      await keys.password(id).put(hash)
    },
    async changeAccess(change, signal) {
      for (;;) {
        const value = (await kv.get(keyspace.access, signal))?.value
        const onlyIf = value === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'value', value } as const)
        const before = decodeAccess(value)
        const after = change(before)
        if (!(await keys.access().put(after, { onlyIf, signal })).ok) continue
        for (const [name, { passwordId: id }] of before.users) {
          if (id !== undefined && after.users.get(name)?.passwordId !== id) await keys.password(id).delete({ signal })
        }
        return
      }
    },
  }
}
