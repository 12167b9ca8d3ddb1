/** Removes what a machine has left in the registry, after it was revoked or before a successor takes its ID. */
import { trustStoreKeyPaths } from '@cluster/auth/internal'
import type { Kv, KvEntry } from '@cluster/kv'
import { assert } from '@cluster/prelude'
import { architectureKey, replacedMachineId } from '@cluster/scheduler/internal'
import { describeUnit, readAtMostOneFromText, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { forEachLimited } from '../for-each-limited.ts'
import { claimTtlSeconds } from './claim-writes.ts'
import { decodeCompletionRecord, decodeUnitState } from './codec.ts'
import { createKeyClient } from './key-client.ts'
import { agentTtlSecondsMax, claimSecondsMax } from './keys.ts'
import type { Keyspace } from './keyspace.ts'
import { inheritedMetadataPrefix } from './machine-metadata.ts'
import { createSecretStore } from './secret-store.ts'
import { isValidKeySegment, registryRangeOptions } from './stored-value.ts'

export type RemoveMachineOptions = {
  /** `identity` keeps the machine's labels and the placements of its units, for a successor with the same ID. */
  readonly keep: 'nothing' | 'identity'
  /** Keeps all completion records of the machine. Those of `Type=oneshot` units are kept in any case. */
  readonly keepsCompletions?: boolean | undefined
  /** The cluster's `agent_ttl`. It matters only if it is longer than the 300 s that the store allows an agent. */
  readonly agentTtlSeconds?: number | undefined
}

/** A claim that stays, because the machine may still run its `AtMostOne=true` unit. It expires by itself. */
export type RemainingClaim = { readonly unit: string; readonly ttlSeconds: number }

const writesAtOnce = 16

/**
 * Removes a machine's presence, unit states, heartbeats, completion records, log requests and replies, assignment, cordon,
 * reboot request and trust report. It is no keeper afterwards, and has no grants. Without its completion record, a unit that had ended runs again. Claims are never deleted, only shortened to
 * the longest time that the machine's fencing can need. Call it when the machine can no longer write; it is idempotent.
 *
 * @throws KvError if the store fails: call it again
 */
export async function removeMachineRecords(
  kv: Kv,
  keyspace: Keyspace,
  machine: string,
  { keep, keepsCompletions = false, agentTtlSeconds = 0 }: RemoveMachineOptions,
  signal?: AbortSignal,
): Promise<{ readonly claims: readonly RemainingClaim[] }> {
  assert(/^[^/]+$/.test(machine), 'a machine ID is one segment of a key')
  const list = async (directory: string) => (await kv.range(directory, signal, registryRangeOptions)).entries
  // Conditional, because another machine may have taken over the key since it was listed.
  const remove = (entries: readonly KvEntry[]) =>
    forEachLimited(entries, writesAtOnce, async ({ key, revision }) => {
      await kv.delete(key, { onlyIf: { kind: 'revision', revision }, signal })
    })

  await keepAddressWithData(kv, keyspace, machine, keep === 'identity' ? replacedMachineId(machine) : machine, signal)
  if (keep === 'identity') await pinMetadata(kv, keyspace, machine, signal)
  if (keep === 'identity') await markDataReplaced(kv, keyspace, machine, signal)
  // Completion records go before the presence, so that the next machine of a unit does not inherit them.
  const jobs = await list(keyspace.jobs)
  const reports = jobs.filter((entry) => isReportOf(machine, keyspace, entry))
  await forEachLimited(reports, writesAtOnce, async (entry) => {
    const meaning = keyspace.parse(entry.key)
    const isKept =
      meaning.kind === 'ended' && (keepsCompletions || (await isOneshot(kv, keyspace, meaning.unit, signal)))
    if (!isKept) await remove([entry])
  })
  await kv.deletePrefix(keep === 'nothing' ? keyspace.machineKeys(machine) : keyspace.machine(machine), signal)
  if (keep === 'nothing') {
    await kv.delete(keyspace.certifiedAddress(machine), { signal })
    await remove(jobs.filter((entry) => isAssignedTo(machine, keyspace, entry)))
  }

  const existing = new Set(jobs.map(({ key }) => key))
  const states = (await list(keyspace.states)).filter(({ key }) => key.endsWith(`/${machine}`))
  await forEachLimited(states, writesAtOnce, async ({ key }) => {
    const unit = key.slice(keyspace.states.length + 1, -machine.length - 1)
    await kv.delete(key, { signal })
    if (unit === '' || existing.has(keyspace.jobObject(unit))) return
    if ((await list(keyspace.unitStates(unit))).length === 0) await kv.deletePrefix(keyspace.unitStates(unit), signal)
  })
  await remove((await list(keyspace.legacyUnitStates)).filter((entry) => isReportOf(machine, keyspace, entry)))

  const report = trustStoreKeyPaths(keyspace.trust).report(machine)
  for (const key of [keyspace.slice(machine), keyspace.cordon(machine), keyspace.rebootRequest(machine), report]) {
    await kv.deletePrefix(key, signal)
  }
  // Without secrets, the store's user needs no right to `PREFIX-data`.
  if ((await kv.get(keyspace.secretsChanged, signal)) !== undefined) {
    const secrets = createSecretStore(kv, keyspace)
    await secrets.keeper(machine).delete()
    await kv.deletePrefix(keyspace.grants(machine), signal)
    await secrets.announceChange()
  }
  const fencingTimeoutMs = Math.max(agentTtlSeconds, agentTtlSecondsMax) * 1000
  return { claims: await shortenClaims(kv, keyspace, machine, fencingTimeoutMs, signal) }
}

/**
 * Stores the machine's address with each unit whose home it is, because a restore must still try it.
 * @param home what those homes will be
 */
async function keepAddressWithData(kv: Kv, keyspace: Keyspace, machine: string, home: string, signal?: AbortSignal) {
  const keys = createKeyClient(kv, keyspace, 'engine')
  const address = (await keys.machineRecord(machine).get(signal))?.publicIp
  if (!address) return
  for (const { key, value } of (await kv.range(keyspace.homes, signal)).entries) {
    const meaning = keyspace.parse(key)
    if (meaning.kind !== 'home' || value !== machine) continue
    const record = keys.unitData(meaning.unit)
    for (let before = await record.get(signal); before !== undefined; before = await record.get(signal)) {
      const after = { ...before, removedHome: { home, address } }
      if ((await record.put(after, { onlyIf: record.holds(before), signal })).ok) break
    }
  }
}

/** Keeps the metadata from the machine's fleet.conf for its successor, which has another fleet.conf. */
async function pinMetadata(
  kv: Kv,
  keyspace: Keyspace,
  machine: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const record = await createKeyClient(kv, keyspace, 'engine').machineRecord(machine).get(signal)
  for (const [name, value] of Object.entries(record?.metadata ?? {})) {
    const segment = `${inheritedMetadataPrefix}${name}`
    // A stolen machine may have claimed any name, and a store would resolve `x/../role`.
    if (!isValidKeySegment(segment) || name.includes('/')) continue
    // The successor may have another processor.
    if (name === architectureKey) continue
    await kv.put(keyspace.machineMetadata(machine, segment), value, { onlyIf: { kind: 'absent' }, signal })
  }
}

/** The successor has an empty disk. So sticky units must not start on it, and `status` must tell of the others. */
async function markDataReplaced(kv: Kv, keyspace: Keyspace, machine: string, signal: AbortSignal | undefined) {
  const keys = createKeyClient(kv, keyspace, 'engine')
  const replaced = replacedMachineId(machine)
  for (const directory of [keyspace.homes, keyspace.allDataLocations, keyspace.allUnitData]) {
    for (const { key, value } of (await kv.range(directory, signal)).entries) {
      const meaning = keyspace.parse(key)
      if (meaning.kind === 'home' && (value === machine || value === replaced)) {
        await keys.home(meaning.unit).put(replaced, { onlyIf: { kind: 'value', value }, signal })
        await keys.target(meaning.unit).delete({ onlyIf: { kind: 'value', value: machine }, signal })
      } else if (meaning.kind === 'data-locations' && value.includes(machine)) {
        const record = keys.dataLocations(meaning.unit)
        // The engine rewrites this record when the unit fails over.
        for (
          let before = await record.get(signal);
          before?.machines.includes(machine);
          before = await record.get(signal)
        ) {
          const machines = [...new Set(before.machines.map((id) => (id === machine ? replaced : id)))]
          await record.put({ ...before, machines }, { onlyIf: record.holds(before), signal })
        }
      } else if (meaning.kind === 'unit-data' && value.includes(machine)) {
        const record = keys.unitData(meaning.unit)
        const isHere = (copy: { readonly machine: string }): boolean => copy.machine === machine
        for (let before = await record.get(signal); before?.former?.some(isHere); before = await record.get(signal)) {
          const former = before.former.map((copy) => (isHere(copy) ? { ...copy, machine: replaced } : copy))
          await record.put({ ...before, former }, { onlyIf: record.holds(before), signal })
        }
      }
    }
  }
}

/** The text of a unit's file; `undefined` if the unit does not exist. */
async function readUnitText(kv: Kv, keyspace: Keyspace, unit: string, signal: AbortSignal | undefined) {
  const keys = createKeyClient(kv, keyspace, 'api')
  const object = await keys.jobObject(unit).get(signal)
  return object && (await keys.unitText(object.hash).get(signal))
}

/** A second run of a one-time job can do harm, while `fleetctl start` overrides a false report of its end. */
async function isOneshot(kv: Kv, keyspace: Keyspace, unit: string, signal: AbortSignal | undefined): Promise<boolean> {
  const options = readOptionsOrEmpty((await readUnitText(kv, keyspace, unit, signal)) ?? '')
  return describeUnit({ options }).isOneshot
}

/** Whether the entry places a unit on the machine, or gives a global unit a text on it. */
function isAssignedTo(machine: string, keyspace: Keyspace, { key, value }: KvEntry): boolean {
  const meaning = keyspace.parse(key)
  return meaning.kind === 'machine-text' ? meaning.machine === machine : meaning.kind === 'target' && value === machine
}

/** Whether the entry is a heartbeat, a completion record or a legacy state that names the machine. */
function isReportOf(machine: string, keyspace: Keyspace, { key, value }: KvEntry): boolean {
  const { kind } = keyspace.parse(key)
  if (kind === 'heartbeat') return value === machine
  if (kind !== 'ended' && kind !== 'legacy-unit-state') return false
  const record = kind === 'ended' ? decodeCompletionRecord(value) : decodeUnitState(value)
  // Readers ignore a record that cannot be decoded, so deleting it changes nothing, whichever machine wrote it.
  return !record.ok || record.value.machine === machine
}

/** `fencingTimeoutMs` must be an upper bound, because each machine has its own `agent_ttl`. */
async function shortenClaims(
  kv: Kv,
  keyspace: Keyspace,
  machine: string,
  fencingTimeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<readonly RemainingClaim[]> {
  const remaining: RemainingClaim[] = []
  for (const { key, value, ttlSeconds = Infinity } of (await kv.range(keyspace.allClaims, signal)).entries) {
    const claim = keyspace.parse(key)
    if (claim.kind !== 'claim' || claim.machine !== machine) continue
    const text = await readUnitText(kv, keyspace, claim.unit, signal)
    const rules = text === undefined ? undefined : readAtMostOneFromText(claim.unit, text)
    // The stop timeout of a destroyed unit is unknown, and its old instance may still run.
    const limit = rules === undefined ? claimSecondsMax : claimTtlSeconds(fencingTimeoutMs, rules.graceMs)
    if (ttlSeconds > limit) await kv.put(key, value, { onlyIf: { kind: 'value', value }, ttlSeconds: limit, signal })
    remaining.push({ unit: claim.unit, ttlSeconds: Math.min(ttlSeconds, limit) })
  }
  return remaining
}
