/**
 * The loops of keepers. Each one registers itself, the living one with the smallest ID hands the cluster's key on, and the
 * leader deletes values that are no longer in use and encrypts the others to the newest key. Without `secret init`, they
 * neither read nor write.
 */
import { createTrigger } from '@cluster/prelude'
import type { RegistryChange } from '../../observed-cluster.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import { engineVersion } from '../../registry/cluster-version.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { SecretKeyEntry } from '../../registry/secret-store.ts'
import { deleteVersions, listVersions, withSecret } from '../../registry/secret-values.ts'
import { livingKeepers, registerKeeper, removeAbsentKeepers, sealKey, withNewestKey } from '../../secrets/keepers.ts'
import type { Vault } from '../../secrets/vault.ts'
import { isSettled, secretsInUse, settleIndex } from '../../secrets/versions.ts'
import type { CandidateContext, LeaderContext, LeaderLoop } from '../context.ts'

type KeeperContext = Pick<CandidateContext, 'registry' | 'events'> & { readonly vault: Vault }

/** Catches up on a change that a crash has kept from being announced, and on the loss of the keeper that hands on. */
const checkEveryMs = 30_000
/** How soon the leader looks again at values that wait for the units to leave them. */
const recheckMs = 2000
/** A value that has been pending for this long is deleted. */
const pendingMsMax = 10 * 60_000

/** Runs on every machine that may lead, until the signal fires. */
export async function runKeeperLoop(context: CandidateContext, signal: AbortSignal): Promise<void> {
  const { observed, registry, vault, events, clock, random } = context
  if (vault === undefined) return
  const trigger = createTrigger(clock)
  observed.onChange(({ keys, resync }) => {
    if (resync || keys.some(({ kind }) => kind === 'secrets-changed')) trigger.notify()
  })
  const round = async (): Promise<number> => {
    const view = observed.view()
    // A higher version also stands for a migration, whose copy must not miss a write.
    if (view === undefined || !view.records.secretsChanged.has('') || view.engineVersion > engineVersion)
      return checkEveryMs
    await registerKeeper({ store: registry.secrets, vault }, signal)
    const record = await registry.secrets.readKey(signal)
    // The write is announced, which starts the next round.
    if (record !== undefined && (await handOver({ ...context, vault }, record, view, signal))) return recheckMs
    return checkEveryMs
  }
  await runReconcileLoop({ trigger, round, onFailure: events.secretsFailed, random }, signal)
}

/** Deletes the values that are no longer in use, and encrypts the others to the newest key. */
export const maintainSecretValues: LeaderLoop = async (leader) => {
  const { registry, vault, events, signal } = leader
  if (vault === undefined) return
  const collect = createValueCollector(leader)
  const onChange = ({ keys, resync }: RegistryChange): boolean =>
    resync || keys.some(({ kind }) => kind === 'secrets-changed' || kind === 'application')
  const round = async (view: ClusterView): Promise<number> => {
    if (!view.records.secretsChanged.has('')) return checkEveryMs
    const record = await registry.secrets.readKey(signal)
    let isDone = true
    for (const application of await registry.secrets.listApplications(signal)) {
      try {
        if (!(await collect(application, signal))) isDone = false
        if (record !== undefined) await reencrypt({ ...leader, vault }, application, record, signal)
      } catch (error) {
        // A damaged index must not hold up the other applications.
        if (!signal.aborted) events.secretsFailed(error, { application })
      }
    }
    return isDone ? checkEveryMs : recheckMs
  }
  await leader.reconcile({ round, onChange, onFailure: events.secretsFailed })
}

/** Encrypts the key to the present keepers, and follows a new backup key. Returns whether `record` is out of date now. */
async function handOver(context: KeeperContext, record: SecretKeyEntry, view: ClusterView, signal: AbortSignal) {
  const { registry, vault, events } = context
  // Without a living keeper, as after a restore on new machines, each member tries the key of the backups.
  const [first = vault.self.machine] = livingKeepers(record, view).sort()
  const identities = first === vault.self.machine ? await vault.openKey(record) : undefined
  if (identities === undefined) return false
  for (const { machine } of record.keepers)
    if (view.machines.get(machine)?.engineDisabled) await registry.secrets.keeper(machine).delete()
  const [backupKey] = await vault.readBackupKeys()
  const [keeping, next] = [{ store: registry.secrets, vault }, withNewestKey(identities, backupKey)]
  if (next !== identities) await removeAbsentKeepers(keeping, view, signal)
  const outcome = await sealKey(keeping, record, next, signal)
  if (outcome === 'written') events.secretKeyHandedOver()
  return outcome !== 'unchanged'
}

/** The function deletes an application's values that are not in use, and returns false if it is worth calling again soon. */
function createValueCollector({ registry, observed, events, eventWriter, clock }: LeaderContext) {
  const pendingSinceMs = new Map<string, number>()
  return async (application: string, signal: AbortSignal): Promise<boolean> => {
    if ((await registry.secrets.readIndex(application, signal)).every(isSettled)) return true
    const [stored, view] = [await registry.applications.read(application, signal), observed.view()]
    const inUse = view && secretsInUse(stored, view)
    const state = stored.application?.state
    // If a rollback fails too, the newest revision is the wanted one again.
    if (inUse === undefined || state === 'rolling-back') return true
    // The index must have the outcome of a rollback before the failed revision leaves the history.
    const secrets = await registry.secrets.changeIndex(application, (index) => settleIndex(index, stored), signal)
    const old = secrets.flatMap((secret) => listVersions([secret]).filter(({ version }) => version !== secret.current))
    const isAbandoned = (id: string): boolean => {
      if (!pendingSinceMs.has(id)) pendingSinceMs.set(id, clock.monotonicMs())
      return clock.monotonicMs() - (pendingSinceMs.get(id) ?? 0) > pendingMsMax
    }
    const doomed = old.filter(({ name, version, isPending }) =>
      isPending
        ? isAbandoned(`${application}/${name}@${version}`)
        : !inUse.some((use) => use.name === name && use.version === version),
    )
    await deleteVersions(registry.secrets, application, doomed)
    for (const { name, version } of doomed) {
      events.secretDeleted({ application, secret: name, version })
      eventWriter.record(
        { subjectKind: 'application', subject: application },
        { atMs: clock.nowMs(), fact: { kind: 'secret-deleted', name, version } },
      )
    }
    // The view may lag behind the application's key. In any other state, the next change of that key wakes the loop.
    return old.length === doomed.length || (state !== 'done' && state !== undefined)
  }
}

/** Encrypts the values that have an earlier key to the newest. The record keeps all keys, so every step can be the last. */
async function reencrypt(context: KeeperContext, application: string, record: SecretKeyEntry, signal: AbortSignal) {
  const { registry, vault, events } = context
  const [recipient, ...earlier] = record.recipients
  const all = earlier.length === 0 ? [] : listVersions(await registry.secrets.readIndex(application, signal))
  for (const { name, version } of all.filter((each) => !each.isPending && earlier.includes(each.recipient))) {
    const id = { application, name, version }
    const [identities = [], entry] = [await vault.openKey(record), await registry.secrets.readValue(id, signal)]
    const value = entry && (await vault.cipher.decrypt(entry.value, identities))
    if (entry === undefined || value === undefined) continue
    if (!(await registry.secrets.writeValue(id, await vault.cipher.encrypt(value, [recipient]), entry.revision)))
      continue
    await registry.secrets.changeIndex(application, (secrets) =>
      withSecret(secrets, name, (secret) => ({
        ...secret,
        versions: secret.versions.map((each) => (each.version === version ? { ...each, recipient } : each)),
      })),
    )
    events.secretReencrypted({ application, secret: name, version })
  }
}
