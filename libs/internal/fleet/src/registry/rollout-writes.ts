/**
 * Carries out the writes that `@cluster/rollout` plans. Each reads its key, checks that the value still means what the
 * plan has seen, and writes with the key's revision as precondition. So a deposed leader overwrites nothing, and a value
 * that was damaged or reformatted by hand blocks nothing.
 */
import type { Key, Kv, KvEntry, Revision } from '@cluster/kv'
import { groupOf, type UnitText, type Write } from '@cluster/rollout'
import { orderTtlSeconds } from './api-writes.ts'
import type { ClusterView } from './cluster-view.ts'
import { decodeJobObject, decodeUnitCommand, encodeJobObject, encodeUnitCommand } from './codec.ts'
import { atRevision, type KeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { createSecretStore } from './secret-store.ts'
import { deleteAllVersions } from './secret-values.ts'

/**
 * Creates the writer for the plans of one view. The writer resolves to the revision of its write,
 * or to `undefined` for a conflict, and throws the store's KvErrors.
 */
export function createRolloutWriter(
  kv: Kv,
  keyspace: Keyspace,
  keys: KeyClient<'engine'>,
  view: ClusterView,
  signal: AbortSignal,
) {
  const storedTexts = new Set<string>()

  /** Replaces or deletes a key that is as `entry` shows it. */
  async function replace(key: Key, entry: KvEntry | undefined, value: string | undefined, ttlSeconds?: number) {
    const onlyIf = atRevision(entry?.revision)
    const outcome = await (value === undefined
      ? kv.delete(key, { onlyIf, signal })
      : kv.put(key, value, { onlyIf, ttlSeconds, signal }))
    return outcome.ok ? outcome.value : undefined
  }

  async function swap(
    key: Key,
    isExpected: (text: string | undefined) => boolean,
    value: string | undefined,
    ttlSeconds?: number,
  ) {
    const entry = await kv.get(key, signal)
    return isExpected(entry?.value) ? await replace(key, entry, value, ttlSeconds) : undefined
  }

  /** An unused text is written again: its new revision makes a deletion by the garbage collector fail. */
  async function storeText({ hash, text }: UnitText): Promise<void> {
    if (storedTexts.has(hash) || (view.unitTexts.has(hash) && !view.unreferencedTexts.has(hash))) return
    await keys.unitText(hash).put(text, { signal })
    storedTexts.add(hash)
  }

  /** Whether a unit's object has this hash. `undefined` stands for no unit, and for one that the view cannot read. */
  const hasHash =
    (unit: string, hash: string | undefined) =>
    (text: string | undefined): boolean => {
      if (hash === undefined) return text === undefined || view.unreadableUnits.has(unit)
      const object = decodeJobObject(text ?? '')
      return object.ok && object.value.hash === hash
    }

  const forgetEnd = (unit: string) => swap(keyspace.ended(unit), (text) => text !== undefined, undefined)

  /**
   * An owner without a unit may be left from a `destroy` whose last request is still under way. Its new revision makes
   * that deletion fail, which would otherwise leave a new spare outside its application for good. The owner of a group
   * needs no such fencing, because the application claims it again.
   */
  async function rewriteOwner(unit: string) {
    const owner = await kv.get(keyspace.owner(unit), signal)
    return owner && (await replace(owner.key, owner, owner.value))
  }

  /** The object comes last, because readers ignore the other keys until it exists. */
  async function create({ unit, text, targetState }: Extract<Write, { kind: 'create' }>) {
    const object = await kv.get(keyspace.jobObject(unit), signal)
    if (!hasHash(unit, undefined)(object?.value)) return undefined
    await storeText(text)
    const hasOldOwner = groupOf(unit) !== unit && view.records.owner.has(unit)
    if (hasOldOwner && (await rewriteOwner(unit)) === undefined) return undefined
    if (view.leftovers.has(unit)) await forgetEnd(unit)
    if ((await swap(keyspace.targetState(unit), () => true, targetState)) === undefined) return undefined
    return await replace(keyspace.jobObject(unit), object, encodeJobObject({ name: unit, hash: text.hash }))
  }

  /** As in the API, the record of the unit's end does not disappear while the unit is launched. */
  async function setTargetState({ unit, before, after }: Extract<Write, { kind: 'target-state' }>) {
    if (after === 'launched' && before !== undefined) await forgetEnd(unit)
    const isInvalid = view.units.get(unit)?.unknownTargetState !== undefined
    const written = await swap(keyspace.targetState(unit), (text) => isInvalid || text === before, after)
    return written !== undefined && after !== 'launched' ? ((await forgetEnd(unit)) ?? written) : written
  }

  /** The object goes first and the owner last, so that the next leader knows what is left to delete. */
  async function destroy({ unit, before }: Extract<Write, { kind: 'destroy' }>) {
    const [objectKey, ownerKey] = [keyspace.jobObject(unit), keyspace.owner(unit)]
    const { entries } = await kv.range(keyspace.job(unit), signal)
    const [object, owner] = [objectKey, ownerKey].map((key) => entries.find((entry) => entry.key === key))
    if (owner === undefined || owner.value !== view.records.owner.get(unit) || !hasHash(unit, before)(object?.value))
      return undefined
    if (object !== undefined && (await replace(objectKey, object, undefined)) === undefined) return undefined
    // A key that the engine or an agent changes meanwhile is left to the garbage collector.
    for (const entry of entries) if (entry !== object && entry !== owner) await replace(entry.key, entry, undefined)
    return await replace(ownerKey, owner, undefined)
  }

  return async (write: Write): Promise<Revision | undefined> => {
    switch (write.kind) {
      case 'application':
        // The secrets go before the key, so that the next leader knows what is left to delete.
        if (write.after === undefined && view.records.secretsChanged.has('')) {
          if ((await keys.application(write.name).get(signal))?.state !== 'destroying') return undefined
          await deleteAllVersions(createSecretStore(kv, keyspace), write.name)
        }
        return await keys.application(write.name).swap(write.before, write.after, signal)
      case 'steps':
        return await keys.steps(write.group).swap(write.before, write.after, signal)
      case 'request':
        return await keys.stepRequest(write.unit).swap(write.before, write.after, signal)
      case 'owner':
        return await keys.owner(write.unit).swap(write.before, write.after, signal)
      case 'create':
        return await create(write)
      case 'text': {
        const { unit, before, after, skipsRun } = write
        await storeText(after)
        const object = encodeJobObject({ name: unit, hash: after.hash, skipsRun })
        return await swap(keyspace.jobObject(unit), hasHash(unit, before), object)
      }
      case 'machine-text':
        if (write.after !== undefined) await storeText(write.after)
        return await keys.machineText(write.unit, write.machine).swap(write.before, write.after?.hash, signal)
      case 'target-state':
        return await setTargetState(write)
      case 'restart': {
        const order = encodeUnitCommand({ id: write.order, kind: 'restart', whileLaunched: true })
        const isOlder = (text: string | undefined): boolean => {
          const stored = decodeUnitCommand(text ?? '')
          return !stored.ok || view.orders.get(write.unit)?.some(({ id }) => id === stored.value.id) === true
        }
        return await swap(keyspace.order(write.unit, write.machine), isOlder, order, orderTtlSeconds)
      }
      case 'forget-end':
        return await forgetEnd(write.unit)
      case 'destroy':
        return await destroy(write)
      default:
        return write satisfies never
    }
  }
}
