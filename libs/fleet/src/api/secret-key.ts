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
import { type ErrorReply, errorReply } from './reply.ts'

/** The refusal of a command about secrets, with its remedies. */
export const secretRefusal = (text: string, ...hints: readonly string[]): ErrorReply =>
  errorReply(409, [text, ...hints].join('\n  '))

const noKeyReply = () => secretRefusal('the cluster has no key for secrets yet', 'make it: fleetctl secret init')

const noKeeperReply = () =>
  secretRefusal(
    'this fleetd is no keeper of the key for secrets',
    'run the command on a machine that may lead: one without disable_engine and agent_view = slice',
  )

const recoverHint = 'give the cluster its key: fleetctl secret recover < KEY_FILE'
const startOverHint =
  'if the key is permanently gone, make a new one and set all secrets again: fleetctl secret init --force'

type OpenedKey = { readonly vault: Vault; readonly record: SecretKeyEntry; readonly identities: readonly string[] }

/** The cluster's key, or why this machine cannot open it. */
export async function openClusterKey(context: ApiContext, signal: AbortSignal): Promise<Result<OpenedKey, ErrorReply>> {
  const { vault, registry } = context
  const record = await registry.secrets.readKey(signal)
  if (record === undefined) return err(noKeyReply())
  if (vault === undefined) return err(noKeeperReply())
  const identities = await vault.openKey(record)
  if (identities !== undefined) return ok({ vault, record, identities })
  const [keeper] = livingKeepers(record, await context.readView(1, signal))
  return err(
    keeper === undefined
      ? secretRefusal('no machine that is up has the key for secrets', recoverHint, startOverHint)
      : secretRefusal('this machine has yet to get the key for secrets', `try again, or run the command on ${keeper}`),
  )
}

const noteKeyRequest = ({ noteRequest }: RouteRequest, action: string): void =>
  noteRequest(clusterSubject.subjectKind, clusterSubject.subject, `secret ${action}`)

export const createSecretKey: RouteHandler<'createSecretKey'> = async (context, call) => {
  const { vault, registry, authority } = context
  const { signal, input } = call
  if (vault === undefined) return noKeeperReply()
  const keeping = { store: registry.secrets, vault }
  for (;;) {
    const record = await registry.secrets.readKey(signal)
    if (record !== undefined) {
      const hasKeeper = livingKeepers(record, await context.readView(1, signal)).length > 0
      if (hasKeeper || (await vault.openKey(record)) !== undefined) {
        const hint = authority ? 'to print it: fleetctl backup key' : 'to get a new one: fleetctl secret rotate-key'
        return secretRefusal('the cluster has its key for secrets already', hint)
      }
      if (!input.isForced)
        return secretRefusal(
          'the cluster has a key for secrets, but no machine that is up can open it',
          recoverHint,
          startOverHint,
        )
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
  if (vault === undefined) return noKeeperReply()
  const given = new Map<string, string>()
  for (const identity of parseIdentities(input).slice(0, 1000)) {
    await call.nextTurn()
    const recipient = await vault.cipher.recipientOf(identity)
    if (recipient !== undefined) given.set(recipient, identity)
  }
  if (given.size === 0) {
    const hint = 'give what "fleetctl secret init", "secret rotate-key" or "backup key" has printed'
    return secretRefusal('this is not a key: expected one whole line that begins with AGE-SECRET-KEY-1', hint)
  }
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
    if (record === undefined && missing.length === 0) return noKeyReply()
    const opened = record === undefined ? [] : await vault.unseal(record, [...given.values()])
    const held = opened ?? (record && missing.length > 0 ? await vault.openKey(record) : undefined)
    if (held === undefined) {
      const isEarlier = record?.recipients.some((recipient) => given.has(recipient))
      return secretRefusal(
        isEarlier ? 'this key has been replaced by a newer one' : 'this is not the key of this cluster',
        `give the key for which "age-keygen -y" prints ${record?.recipients[0]}`,
      )
    }
    await registerKeeper(keeping, signal)
    if ((await sealKey(keeping, record, [...held, ...missing], signal)) === 'conflict') continue
    noteKeyRequest(call, 'recover')
    return undefined
  }
}
