/**
 * The routes of the cluster's key, an extension of fleet's API. In a cluster with its own CA, that key is the key of the
 * backups, so the operator keeps only one.
 */
import { err, ok, type Result } from '@cluster/prelude'
import { clusterSubject } from '../registry/event-codec.ts'
import type { SecretKeyEntry } from '../registry/secret-store.ts'
import { listVersions } from '../registry/secret-values.ts'
import { livingKeepers, registerKeeper, removeAbsentKeepers, sealKey, withNewestKey } from '../secrets/keepers.ts'
import { parseIdentities, type Vault } from '../secrets/vault.ts'
import type { ApiContext, RouteHandler, RouteRequest } from './context.ts'
import { type ErrorReply, refusalReply } from './reply.ts'

type OpenedKey = { readonly vault: Vault; readonly record: SecretKeyEntry; readonly identities: readonly string[] }

/** The cluster's key, or why this machine cannot open it. */
export async function openClusterKey(context: ApiContext, signal: AbortSignal): Promise<Result<OpenedKey, ErrorReply>> {
  const { vault, registry } = context
  const record = await registry.secrets.readKey(signal)
  if (record === undefined) return err(refusalReply({ kind: 'no-key' }))
  if (vault === undefined) return err(refusalReply({ kind: 'not-a-keeper' }))
  const identities = await vault.openKey(record)
  if (identities !== undefined) return ok({ vault, record, identities })
  const [keeper] = livingKeepers(record, await context.readView(1, signal))
  return err(refusalReply(keeper === undefined ? { kind: 'key-unavailable' } : { kind: 'key-pending', keeper }))
}

const noteKeyRequest = ({ noteRequest }: RouteRequest, action: string): void =>
  noteRequest(clusterSubject.subjectKind, clusterSubject.subject, `secret ${action}`)

export const createSecretKey: RouteHandler<'createSecretKey'> = async (context, call) => {
  const { vault, registry, authority } = context
  const { signal, input } = call
  if (vault === undefined) return refusalReply({ kind: 'not-a-keeper' })
  const keeping = { store: registry.secrets, vault }
  for (;;) {
    const record = await registry.secrets.readKey(signal)
    if (record !== undefined) {
      const hasKeeper = livingKeepers(record, await context.readView(1, signal)).length > 0
      if (hasKeeper || (await vault.openKey(record)) !== undefined)
        return refusalReply({ kind: 'key-exists', opensBackups: authority !== undefined })
      if (!input.isForced) return refusalReply({ kind: 'key-unopened' })
    }
    const backupKeys = await vault.readBackupKeys()
    const keys = backupKeys.length > 0 ? backupKeys : [(await vault.cipher.generateKey()).identity]
    // First, because the loops of all machines rest until there is an announcement.
    await registry.secrets.announceChange()
    await registerKeeper(keeping, signal)
    if (record !== undefined) await removeAbsentKeepers(keeping, await context.readView(1, signal), signal)
    if ((await sealKey(keeping, record, keys.slice(0, 1), signal)) === 'conflict') continue
    noteKeyRequest(call, record === undefined ? 'init' : 'init --force')
    return { key: keys.join('\n'), isBackupKey: backupKeys.length > 0 }
  }
}

/** The leader encrypts the values anew afterwards. */
export const rotateSecretKey: RouteHandler<'rotateSecretKey'> = async (context, call) => {
  const { registry, authority } = context
  let backupKeys: readonly string[] | undefined
  for (;;) {
    const opened = await openClusterKey(context, call.signal)
    if (!opened.ok) return opened.error
    const { vault, record } = opened.value
    const keeping = { store: registry.secrets, vault }
    await removeAbsentKeepers(keeping, await context.readView(1, call.signal), call.signal)
    backupKeys ??= parseIdentities((await authority?.replaceBackupKey()) ?? '')
    const newest = backupKeys[0] ?? (await vault.cipher.generateKey()).identity
    const identities = withNewestKey(opened.value.identities, newest)
    if ((await sealKey(keeping, record, identities)) === 'conflict') continue
    noteKeyRequest(call, 'rotate-key')
    return { key: [...new Set([...backupKeys, ...identities])].join('\n'), isBackupKey: backupKeys.length > 0 }
  }
}

/** Also takes back a key that `init --force` has given up, as long as values are encrypted to it. */
export const recoverSecretKey: RouteHandler<'recoverSecretKey'> = async (context, call) => {
  const { vault, registry } = context
  const { signal, input } = call
  if (vault === undefined) return refusalReply({ kind: 'not-a-keeper' })
  const given = new Map<string, string>()
  for (const identity of parseIdentities(input).slice(0, 1000)) {
    await call.nextTurn()
    const recipient = await vault.cipher.recipientOf(identity)
    if (recipient !== undefined) given.set(recipient, identity)
  }
  if (given.size === 0) return refusalReply({ kind: 'not-a-key' })
  const needed = new Set<string>()
  for (const application of await registry.secrets.listApplications(signal))
    for (const { recipient } of listVersions(await registry.secrets.readIndex(application, signal)))
      needed.add(recipient)
  const keeping = { store: registry.secrets, vault }
  for (;;) {
    const record = await registry.secrets.readKey(signal)
    const missing = [...given].flatMap(([recipient, identity]) =>
      needed.has(recipient) && !record?.recipients.includes(recipient) ? [identity] : [],
    )
    if (record === undefined && missing.length === 0) return refusalReply({ kind: 'no-key' })
    const opened = record === undefined ? [] : await vault.unseal(record, [...given.values()])
    const held = opened ?? (record && missing.length > 0 ? await vault.openKey(record) : undefined)
    if (held === undefined) {
      const isReplaced = record?.recipients.some((recipient) => given.has(recipient)) ?? false
      return refusalReply({ kind: 'wrong-key', isReplaced, recipient: record?.recipients[0] })
    }
    await registerKeeper(keeping, signal)
    if ((await sealKey(keeping, record, [...held, ...missing], signal)) === 'conflict') continue
    noteKeyRequest(call, 'recover')
    return undefined
  }
}
