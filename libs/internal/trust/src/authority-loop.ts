/**
 * The CA's reconcile loop. It publishes CRLs and the trust bundle, gives the CA to new members, renews certificates,
 * advances a rotation, and cleans up after a revocation. Every member runs it: each write is a compare-and-swap, so they
 * need no leader, and the loss of one delays nothing.
 */
import { setImmediate } from 'node:timers/promises'
import { follow, type Key, type KvEntry } from '@cluster/kv'
import { type Certificate, readCertificate, readRevocationLists } from '@cluster/pki'
import { computeKeyIdentifier, joinPem } from '@cluster/pki/internal'
import type { Clock, Logger, Random } from '@cluster/prelude'
import { createTrigger } from '@cluster/prelude'
import {
  holdsUpRotation,
  type MachineTask,
  planMachine,
  type ReportedCertificate,
  verifyReport,
} from './authority-plan.ts'
import { type ClusterAuthorityOptions, readOrSeedCa, recipientsAmong, revokedRecord } from './cluster-authority.ts'
import { createFailureLog } from './failure-log.ts'
import { issueRenewal, issueRevocationLists } from './issue.ts'
import { advanceKeyring, type Keyring, openKeyring, sealKeyring } from './keyring.ts'
import { certifiedAddresses, describeIssued, emptyRecord, isAddressTaken, withCertificate } from './ledger.ts'
import { saveAuthority } from './machine-trust.ts'
import {
  type CaRecord,
  caRecordName,
  createTrustTables,
  linksMax,
  linksRecordName,
  type MachineRecord,
  nameInKey,
  type TrustTables,
} from './records.ts'
import { parseReport } from './report.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'

/** What the CA needs to know about the rest of the cluster. */
export type ClusterMachines = {
  /** The IDs of the machines that are up. Only they get renewed certificates. */
  readonly listPresent: (signal: AbortSignal) => Promise<ReadonlySet<string>>
  /** Receives the certified address and role of each machine, by ID, in every pass. It must be idempotent. */
  readonly publishAddresses?:
    | ((
        addresses: ReadonlyMap<string, { readonly address: string; readonly role: 'member' | 'agent' }>,
        signal: AbortSignal,
      ) => Promise<void>)
    | undefined
  /** After a restore, marks what the registry may have wrong, such as the absence of agents. It must be idempotent. */
  readonly prepareRestoredRegistry?: ((signal: AbortSignal) => Promise<void>) | undefined
  /** Removes what a revoked machine has left in the store. It must be idempotent. */
  readonly removeLeftovers: (
    machine: string,
    cleanup: NonNullable<MachineRecord['cleanup']>,
    signal: AbortSignal,
  ) => Promise<void>
}

export type AuthorityLoopOptions = Omit<ClusterAuthorityOptions, 'clock'> &
  ClusterMachines & {
    readonly machine: string
    readonly clock: Clock
    readonly random: Random
    readonly log: Logger
  }

/** Passes are at least this far apart, whatever machines write. A pass looks at every key, so the pause grows with them. */
const pauseMs = { min: 250, perKey: 0.5, max: 1000 }
/** A pass signs certificates for this long at most, so that a revocation does not wait behind a thousand renewals. */
const passMs = 1000
/** The interval while a step waits for time to pass or for a machine to come up. */
const waitingIntervalMs = 1000
/** How long listeners need to load new files. A rotation step and the cleanup after a revocation wait for that. */
const settleMs = { rotation: 5000, revocation: 2500 }

type Pass = {
  readonly keyring: Keyring
  readonly ca: CaRecord
  /** The keys below the public prefix. */
  readonly entries: ReadonlyMap<Key, KvEntry>
  readonly records: ReadonlyMap<string, MachineRecord>
}

type Loop = AuthorityLoopOptions & {
  readonly tables: TrustTables
  readonly signal: AbortSignal
  /** Whether the condition `name` has held in every pass for `ms`. */
  readonly hasSettled: (name: string, ms: number) => boolean
  readonly verified: WeakMap<KvEntry, ReportedCertificate | undefined>
}

/** Runs until the signal fires. */
export async function runAuthorityLoop(options: AuthorityLoopOptions, signal: AbortSignal): Promise<void> {
  const { kv, prefix, lifetimeMs, clock, random, log } = options
  const tables = createTrustTables(options)
  const trigger = createTrigger(clock)
  const attempt = createFailureLog(log, 'the CA cannot do its work; trying again')
  let [before, since] = [new Map<string, number>(), new Map<string, number>()]
  let isWaiting = false
  const hasSettled = (name: string, ms: number): boolean => {
    const sinceMs = before.get(name) ?? clock.monotonicMs()
    since.set(name, sinceMs)
    const isSettled = clock.monotonicMs() - sinceMs >= ms
    isWaiting ||= !isSettled
    return isSettled
  }
  const loop: Loop = { ...options, tables, signal, hasSettled, verified: new WeakMap() }
  let entries: ReadonlyMap<Key, KvEntry> | undefined
  const watch = async (watched: Key): Promise<void> => {
    for await (const update of follow(kv, watched, { signal, clock, random, log })) {
      if (watched === prefix) entries = update.kind === 'view' ? update.entries : undefined
      trigger.notify()
    }
  }
  const openCa = createCaOpener(loop)
  const reconcile = async (): Promise<void> => {
    while (!signal.aborted) {
      ;[before, since] = [since, new Map()]
      isWaiting = false
      const isDone = await attempt(async () => {
        const opened = entries && (await openCa())
        if (opened === undefined || entries === undefined) return true
        return await runPass(loop, {
          ...opened,
          entries: new Map(entries),
          records: tables.machines.parseAll(entries.values()),
        })
      })
      const idleMs = Math.max(waitingIntervalMs, Math.min(60_000, lifetimeMs / 30))
      await clock.sleep(Math.min(pauseMs.max, Math.max(pauseMs.min, pauseMs.perKey * (entries?.size ?? 0))), signal)
      await trigger.wait(isDone === false ? 0 : isDone === undefined || isWaiting ? waitingIntervalMs : idleMs, signal)
    }
  }
  await Promise.all([watch(prefix), watch(tables.keys.authority), reconcile()])
}

/** Reads and decrypts the CA, keeps this member's copy current, and reports whether it has the key. */
function createCaOpener({ tables, machine, machineKey, storage, signal }: Loop) {
  let [savedText, reported] = ['', undefined as boolean | undefined]
  return async (): Promise<Pick<Pass, 'ca' | 'keyring'> | undefined> => {
    const ca = await readOrSeedCa(tables, storage, signal)
    const text = JSON.stringify(ca ?? null)
    const keyring = ca && (await openKeyring(ca, machineKey))
    const hasKey = keyring !== undefined
    if (reported !== hasKey) await tables.members.update(machine, (old) => ({ ...old, hasKey }), { signal })
    reported = hasKey
    if (ca === undefined || keyring === undefined) return undefined
    // A full disk must not stop the CA: the copy is needed only after a long downtime.
    if (savedText !== text)
      savedText = await saveAuthority(storage, { ca }, machineKey).then(
        () => text,
        () => '',
      )
    return { ca, keyring }
  }
}

/** Returns false if work is left. */
async function runPass(loop: Loop, pass: Pass): Promise<boolean> {
  await publishRevocations(loop, pass)
  await shareKeyring(loop, pass)
  await cleanUp(loop, pass)
  await rotate(loop, pass)
  let present: ReadonlySet<string> | undefined
  const tasks = await planMachines(loop, pass)
  // The ledger of a new cluster is complete only after the reported certificates have been imported.
  if (pass.records.has(loop.machine) && tasks.every(([machine]) => pass.records.has(machine)))
    await loop.publishAddresses?.(certifiedAddresses(pass.records), loop.signal)
  const endMs = loop.clock.monotonicMs() + passMs
  for (const [machine, task] of tasks) {
    if (loop.clock.monotonicMs() > endMs) return false
    if (task.kind === 'renew') {
      present ??= await loop.listPresent(loop.signal)
      // A machine that is switched off must expire. The loop looks again for ten seconds, for one that has just started.
      if (!present.has(machine)) {
        loop.hasSettled(`absent ${machine}`, 10_000)
        continue
      }
    }
    await runTask(loop, pass, machine, task)
  }
  return true
}

async function publishRevocations({ kv, tables: { keys }, storage, clock, signal }: Loop, pass: Pass): Promise<void> {
  const { keyring, entries, records } = pass
  const publish = async (key: Key, text: string | undefined): Promise<void> => {
    const old = entries.get(key)
    if (text === undefined || text === old?.value) return
    await kv.put(key, text, { onlyIf: old ? { kind: 'revision', revision: old.revision } : { kind: 'absent' }, signal })
  }
  // This machine's own CRLs count too: a store that was restored may have older ones.
  const texts = [entries.get(keys.revocationLists)?.value, await storage.read('revoked')]
  const known = texts.flatMap((text) => parsePemOrEmpty(readRevocationLists, text))
  const revoked = [...records.values()].flatMap((record) => record.revoked)
  await publish(keys.revocationLists, joinPem(await issueRevocationLists(keyring, revoked, known, clock.nowMs())))
  await publish(keys.trustBundle, keyring.trustBundle)
}

/** Encrypts the CA for exactly the current members. */
async function shareKeyring({ tables, machineKey, signal }: Loop, pass: Pass): Promise<void> {
  const sealedFor = Object.keys(pass.ca.sealed).sort().join()
  // The usual case needs no certificate parsed. While machines join, there are up to four passes a second.
  const members = [...pass.records.values()].flatMap(({ current }) => (current?.role === 'member' ? current.keyId : []))
  if (members.sort().join() === sealedFor) return
  const wanted = recipientsAmong(pass.records, machineKey).map(computeKeyIdentifier)
  if (wanted.sort().join() === sealedFor) return
  await changeCa({ tables, machineKey, signal }, pass, pass.keyring)
}

/** Stores a keyring, unless another member has changed the CA since the pass began. */
async function changeCa(loop: Pick<Loop, 'tables' | 'machineKey' | 'signal'>, { ca }: Pass, keyring: Keyring) {
  const { tables, machineKey, signal } = loop
  const change = async (stored: CaRecord | undefined) =>
    JSON.stringify(stored) === JSON.stringify(ca)
      ? await sealKeyring(keyring, recipientsAmong(await tables.machines.list(signal), machineKey))
      : undefined
  return await tables.ca.update(caRecordName, change, { signal })
}

async function cleanUp({ tables, removeLeftovers, hasSettled, kv, signal }: Loop, { records }: Pass): Promise<void> {
  for (const [machine, { cleanup }] of records) {
    if (cleanup === undefined || !hasSettled(`revoked ${machine}`, settleMs.revocation)) continue
    await tables.machines.update(
      machine,
      async (stored) => {
        if (stored?.cleanup === undefined) return undefined
        await removeLeftovers(machine, stored.cleanup, signal)
        for (const key of [tables.keys.certificate(machine), tables.keys.report(machine)])
          await kv.delete(key, { signal })
        await tables.members.delete(machine, signal)
        return { ...stored, cleanup: undefined }
      },
      { signal },
    )
  }
}

async function rotate(loop: Loop, pass: Pass): Promise<void> {
  const { tables, hasSettled, clock, log } = loop
  const { keyring, entries, records } = pass
  const next = keyring.authorities[1]?.certificate
  if (next === undefined) return
  // The link outlives the rotation: with it, a machine from an older image can verify the new CA.
  const link = keyring.trustBundle ?? ''
  const withLink = (links: readonly string[] = []) =>
    links.includes(link) ? undefined : [...links, link].slice(-linksMax)
  await tables.links.update(linksRecordName, withLink, { signal: loop.signal })
  const ca = { signer: keyring.signer.certificate, next }
  const isHeldUp = [...records].some(
    ([machine, { current }]) =>
      current &&
      holdsUpRotation(current, parseReport(entries.get(tables.keys.report(machine))?.value), ca, clock.nowMs()),
  )
  if (isHeldUp || !hasSettled(`rotation ${ca.signer.fingerprint}`, settleMs.rotation)) return
  const advanced = await changeCa(loop, pass, await advanceKeyring(keyring, new Date(clock.nowMs())))
  if (advanced) log.info('the CA rotation goes on', { step: advanced.certificates.length > 1 ? 'sign' : 'finished' })
}

async function planMachines({ tables: { keys }, verified, clock, random }: Loop, { keyring, entries, records }: Pass) {
  const authorities = keyring.authorities.map(({ certificate }) => certificate)
  const reporters = [...entries.keys()].filter((key) => key === keys.report(nameInKey(key))).map(nameInKey)
  const tasks: (readonly [string, MachineTask])[] = []
  for (const machine of new Set([...records.keys(), ...reporters])) {
    const entry = entries.get(keys.report(machine))
    const report = parseReport(entry?.value)
    let hasParsed = false
    const verify = (): ReportedCertificate | undefined => {
      if (entry === undefined || report === undefined) return undefined
      hasParsed = !verified.has(entry)
      if (hasParsed) verified.set(entry, verifyReport(machine, report, authorities))
      return verified.get(entry)
    }
    const facts = { record: records.get(machine), report, signer: keyring.signer.certificate, nowMs: clock.nowMs() }
    const task = planMachine({ ...facts, verified: verify, isTaken: (address) => isAddressTaken(records, address) })
    if (task !== undefined) tasks.push([machine, task])
    // Verifying the certificates of a thousand machines takes seconds, so other work runs between them.
    if (hasParsed) await setImmediate()
  }
  // Each member starts at another machine, so that they share the work instead of repeating it.
  const start = Math.floor(random.next() * tasks.length)
  return [...tasks.slice(start), ...tasks.slice(0, start)]
}

async function runTask(loop: Loop, pass: Pass, machine: string, task: MachineTask): Promise<void> {
  const { kv, tables, lifetimeMs, clock, signal } = loop
  const time = { nowMs: clock.nowMs(), lifetimeMs }
  if (task.kind === 'offer') {
    const key = tables.keys.certificate(machine)
    if (pass.entries.get(key)?.value !== task.certificate) await kv.put(key, task.certificate, { signal })
    return
  }
  const planned = JSON.stringify(pass.records.get(machine))
  const change = async (record: MachineRecord | undefined): Promise<MachineRecord | undefined> => {
    if (JSON.stringify(record) !== planned) return undefined
    if (task.kind === 'import') return importedRecord(loop, pass, machine, task.reported)
    if (task.kind === 'rename')
      return record?.current && { ...record, current: { ...record.current, hostName: task.hostName } }
    const issuance = await issueRenewal(pass.keyring, readCertificate(task.from), time)
    return issuance && record?.current && withCertificate(record, record.current, issuance)
  }
  await tables.machines.update(machine, change, { signal })
}

/** The record of a machine with a reported certificate added. A new machine's is due at once, to get the usual lifetime. */
function importedRecord(
  { tables: { keys }, clock }: Loop,
  { entries, records }: Pass,
  machine: string,
  reported: ReportedCertificate,
): MachineRecord {
  const { certificate, ca, role } = reported
  const [record, issued] = [records.get(machine), describeIssued(certificate, ca)]
  if (record?.current !== undefined)
    return { ...record, current: { ...record.current, issued: [issued, ...record.current.issued] } }
  if (record !== undefined) return { ...record, revoked: [...record.revoked, issued] }
  const holder = {
    role,
    hostName: parseReport(entries.get(keys.report(machine))?.value)?.hostName,
    joinedAtMs: clock.nowMs(),
  }
  const added = withCertificate(emptyRecord, holder, { certificate, ca, nowMs: 0, lifetimeMs: 0 })
  return isOnCrl(certificate, entries.get(keys.revocationLists)?.value) ? revokedRecord(added, 'nothing') : added
}

const isOnCrl = ({ serial }: Certificate, lists: string | undefined): boolean =>
  parsePemOrEmpty(readRevocationLists, lists).some(({ revoked }) => revoked.has(serial))
