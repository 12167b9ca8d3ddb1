/** The routes that set and remove secrets, an extension of fleet's API. Nothing here may put a value into a message. */

import { secretBytesMax } from '@cluster/fleet-api'
import { assert, err, ok } from '@cluster/prelude'
import { backupSecretName, findLineUnlikeShell } from '@cluster/rollout'
import { isLoginSecret } from '@cluster/unit-file/internal'
import { blob as base64 } from '../registry/application-codecs.ts'
import { machineNamer } from '../registry/cluster-view.ts'
import { activateVersions, deleteVersions, listVersions, stageVersions } from '../registry/secret-values.ts'
import { effectiveVersions, nextVersion, secretsInUse } from '../secrets/versions.ts'
import { authorizeSecrets, checkSecretChange, commitLoginRemoval, commitSecretChange } from './application-commands.ts'
import { checkBackupSecret, forgetRepository } from './backup-secret.ts'
import type { ApiContext, RouteHandler, RouteRequest } from './context.ts'
import { type ErrorReply, errorReply, refusalReply } from './reply.ts'
import { openClusterKey } from './secret-key.ts'

const secretsPerApplicationMax = 256
/** Limit on the staged values that wait for a commit or for their deletion. */
const pendingPerApplicationMax = 256

/** A shell does not skip a byte order mark. */
const withBom = new TextDecoder('utf-8', { ignoreBOM: true })

type Request = Parameters<RouteHandler<'setSecrets'>>[1]['input']

const isSameBytes = (one: Uint8Array, other: Uint8Array): boolean =>
  one.length === other.length && one.every((byte, at) => byte === other[at])

export const setSecret: RouteHandler<'setSecret'> = async (context, call) => {
  const { isForced, isDryRun, hasBackupPassword, ...secret } = call.input
  const reply = await changeSecrets(context, call, { secrets: [secret], isForced, isDryRun, hasBackupPassword })
  if (!reply.ok) return reply.error
  const [set] = reply.value.secrets
  assert(set !== undefined, 'the reply has each secret of the request')
  return { version: set.version, isChanged: set.isChanged, only: set.only, plan: reply.value.plan }
}

export const setSecrets: RouteHandler<'setSecrets'> = async (context, call) => {
  const reply = await changeSecrets(context, call, call.input)
  return reply.ok ? reply.value : reply.error
}

/** Stores the values, and then commits a revision. If it is sent again after a crash between the two, it does the second. */
async function changeSecrets(context: ApiContext, call: RouteRequest, request: Request) {
  const { registry } = context
  const { name: application } = call
  const { isForced, isDryRun, isStaged } = request
  const names = request.secrets.map(({ name }) => name)
  call.noteChange(`secret ${names.join(', ')}${request.isComparison ? ': compared' : ''}`)
  const prepared = await prepareValues(context, call, request)
  if (!prepared.ok) return prepared
  const changed = prepared.value.flatMap(({ sealed, replacesValue: _, ...value }) =>
    sealed === undefined ? [] : { ...value, sealed },
  )
  const refusal =
    changed.length === 0 || isStaged ? undefined : await checkSecretChange(context, call, changed, isForced)
  if (refusal !== undefined) return err(refusal)
  const isWritten = changed.length > 0 && !isDryRun
  const added = isWritten ? await stageVersions(registry.secrets, application, changed) : []
  const replacing = added.find(
    ({ name }) => name === backupSecretName && prepared.value.some((each) => each.name === name && each.replacesValue),
  )
  const objection = replacing && (await checkBackupSecret(context, call, replacing))
  // A staged value may never take effect, so it cannot end the use of a repository.
  if (objection !== undefined && (isStaged || !request.hasBackupPassword)) {
    await deleteVersions(registry.secrets, application, added)
    return err(refusalReply(objection, { nameOf: machineNamer(await context.readView(1, call.signal)) }))
  }
  if (isWritten && !isStaged) await activateVersions(registry.secrets, application, added)
  if (isWritten) await registry.secrets.announceChange()
  const secrets = prepared.value.map(({ name, version, only, sealed }) => ({
    name,
    version: added.find((each) => each.name === name)?.version ?? version,
    isChanged: sealed !== undefined,
    only,
  }))
  if (isDryRun) return ok({ secrets, plan: undefined })
  for (const { name, version } of added)
    call.noteRequest('application', application, `secret ${isStaged ? 'stage' : 'set'} ${name} (version ${version})`)
  const committed = isStaged ? ok(undefined) : await commitSecretChange(context, call, names, isForced)
  const changes = secrets.map(
    ({ name, version, isChanged }) => `${name}: ${isChanged ? `version ${version}` : 'unchanged'}`,
  )
  call.noteChange(`secret ${changes.join(', ')}`)
  if (committed.ok && objection?.isOtherRepository) await forgetRepository(context, call)
  if (committed.ok) return ok({ secrets, plan: committed.value })
  const stored = `${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} stored`
  return err(errorReply(committed.error.status, `${stored}, but no revision was made: ${committed.error.message}`))
}

/** Checks all values, and encrypts those that are new. The others have no `sealed`, and keep their version. Writes nothing. */
async function prepareValues(context: ApiContext, call: RouteRequest, request: Request) {
  const { secrets, isDryRun, isStaged, isComparison } = request
  const { registry } = context
  const { name: application, user, signal } = call
  const denial = authorizeSecrets(call)
  if (denial !== undefined) return err(denial)
  if (secrets.length === 0 || new Set(secrets.map(({ name }) => name)).size < secrets.length)
    return err(errorReply(400, 'name one secret or more, and each only once'))
  const inputs = []
  for (const input of secrets) {
    const value = base64.decode(input.base64)
    if (!value.ok) return err(errorReply(400, '"base64" is not base64'))
    if ((value.value.length === 0 && !isDryRun) || value.value.length > secretBytesMax)
      return err(errorReply(400, `a secret has 1 to ${secretBytesMax} bytes`))
    if (
      isLoginSecret(input.name) &&
      value.value.length > 0 &&
      !/^[^:]+:.*[^\n]$/s.test(new TextDecoder().decode(value.value))
    )
      return err(errorReply(400, 'the login of a registry is USER:PASSWORD, without a final newline'))
    const lineNumber = input.name === backupSecretName ? findLineUnlikeShell(withBom.decode(value.value)) : undefined
    if (lineNumber !== undefined) return err(refusalReply({ kind: 'unlike-shell', lineNumber }, { status: 400 }))
    inputs.push({ input, value: value.value })
  }
  const opened = await openClusterKey(context, signal)
  if (!opened.ok) return opened
  const { vault, record } = opened.value
  const [recipient] = record.recipients

  const stored = await registry.applications.read(application, signal)
  if (stored.application?.state === 'destroying')
    return err(refusalReply({ kind: 'secret-while-destroying', application }))
  const index = await registry.secrets.readIndex(application, signal)
  const versions = effectiveVersions(index, stored)
  const newCount = secrets.filter(({ name }) => !versions.has(name)).length
  if (newCount > 0 && versions.size + newCount > secretsPerApplicationMax)
    return err(
      refusalReply({ kind: 'too-many-secrets', application, count: versions.size, max: secretsPerApplicationMax }),
    )
  if (
    isStaged &&
    !isDryRun &&
    listVersions(index).filter(({ isPending }) => isPending).length >= pendingPerApplicationMax
  )
    return err(refusalReply({ kind: 'too-many-staged', application }))

  const values = []
  for (const { input, value } of inputs) {
    const { name } = input
    const before = versions.get(name)
    const only = [...new Set(input.only ?? before?.only)].sort()
    const facts = { name, atMs: Math.floor(context.nowMs()), user, only, recipient }
    // The values are compared in clear: a stored hash would let a reader of the store guess a password.
    const old = before && (await vault.openSecret({ application, name, version: before.version }, signal))
    const hasSameBytes = old?.ok === true && isSameBytes(old.value.value, value)
    const isSame = hasSameBytes && old.value.only.join() === only.join()
    // A value whose key is lost is no loss.
    const replacesValue = old?.ok === true && !hasSameBytes
    // A dry run tells whether a guess is the stored value only if it asks for that, which the audit log records.
    const kept = isSame && (!isDryRun || isComparison) ? before?.version : undefined
    const sealed = kept === undefined ? await vault.cipher.encrypt(value, [recipient]) : undefined
    values.push({ ...facts, version: kept ?? nextVersion(index, stored, name), sealed, replacesValue })
  }
  return ok(values)
}

export const removeSecret: RouteHandler<'removeSecret'> = async (context, call) => {
  const { secrets } = context.registry
  const { name: application, input, signal } = call
  call.noteChange(`secret ${input.secret}`)
  const denial = authorizeSecrets(call)
  if (denial !== undefined) return denial
  const versionsIn = (index: Parameters<typeof listVersions>[0]) =>
    listVersions(index).filter(({ name, isPending }) => name === input.secret && !isPending)
  if (versionsIn(await secrets.readIndex(application, signal)).length === 0)
    return errorReply(404, `there is no secret ${application}/${input.secret}`)
  const isLogin = isLoginSecret(input.secret)
  const refusal = await (isLogin
    ? commitLoginRemoval(context, call, input.secret, input.isDryRun)
    : refuseIfNamed(context, call, input.secret))
  if (refusal !== undefined) return refusal
  if (input.secret === backupSecretName && !input.hasBackupPassword)
    return refusalReply({ kind: 'deletes-backup-password', application })
  if (input.isDryRun) return undefined
  const marked = await secrets.changeIndex(application, (index) =>
    index.map((secret) => (secret.name === input.secret ? { ...secret, current: undefined } : secret)),
  )
  // An `apply` may have committed meanwhile. Its revision then keeps the secret: see `effectiveVersions`.
  const lateRefusal = await refuseIfNamed(context, call, input.secret)
  if (lateRefusal === undefined) await deleteVersions(secrets, application, versionsIn(marked))
  // The leader deletes a login when the update has taken it from the last unit.
  else if (isLogin) await secrets.announceChange()
  else return lateRefusal
  call.noteRequest('application', application, `secret remove ${input.secret}`)
  return undefined
}

async function refuseIfNamed(
  { registry, readView }: ApiContext,
  { name: application, signal }: RouteRequest,
  secret: string,
): Promise<ErrorReply | undefined> {
  const uses = secretsInUse(await registry.applications.read(application, signal), await readView(1, signal))
  if (uses === undefined) return refusalReply({ kind: 'revision-unreadable', application })
  const unit = uses.find(({ name }) => name === secret)?.unit
  return unit === undefined ? undefined : refusalReply({ kind: 'secret-in-use', application, secret, unit })
}
