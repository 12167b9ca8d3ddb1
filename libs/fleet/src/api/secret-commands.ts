/** The routes that set and remove secrets, an extension of fleet's API. Nothing here may put a value into a message. */

import { secretBytesMax } from '@cluster/fleet-api/internal'
import { backupSecretName, revisionSecrets } from '@cluster/rollout/internal'
import { blob as base64 } from '../registry/application-codecs.ts'
import { addVersion, deleteVersions, listVersions } from '../registry/secret-values.ts'
import { effectiveVersions, secretsInUse } from '../secrets/versions.ts'
import { backupPasswordRefusal, checkSecretChange, commitSecretChange } from './application-commands.ts'
import type { ApiContext, RouteHandler, RouteRequest } from './context.ts'
import { type ErrorReply, errorReply } from './reply.ts'
import { openClusterKey, secretRefusal } from './secret-key.ts'

const secretsPerApplicationMax = 256

/** No unit has the empty name, so only a role for the application or for everything covers it. */
const authorize = ({ guard, name }: RouteRequest) => guard({ action: 'submit', unit: '', application: name })

const isSameBytes = (one: Uint8Array, other: Uint8Array): boolean =>
  one.length === other.length && one.every((byte, at) => byte === other[at])

/** Stores the value, and then commits a revision. If it is sent again after a crash between the two, it does the second. */
export const setSecret: RouteHandler<'setSecret'> = async (context, call) => {
  const { registry } = context
  const { name: application, input, user, signal } = call
  const { name, isForced, isDryRun } = input
  call.noteChange(`secret ${name}`)
  const denial = authorize(call)
  if (denial !== undefined) return denial
  const value = base64.decode(input.base64)
  if (!value.ok) return errorReply(400, '"base64" is not base64')
  if ((value.value.length === 0 && !isDryRun) || value.value.length > secretBytesMax)
    return errorReply(400, `a secret has 1 to ${secretBytesMax} bytes`)
  const opened = await openClusterKey(context, signal)
  if (!opened.ok) return opened.error
  const { vault, record } = opened.value

  const stored = await registry.applications.read(application, signal)
  if (stored.application?.state === 'destroying')
    return secretRefusal(`${application} is being destroyed, with its secrets`, 'set the secret when that is done')
  const index = await registry.secrets.readIndex(application, signal)
  const versions = effectiveVersions(index, stored)
  const before = versions.get(name)
  if (before === undefined && versions.size >= secretsPerApplicationMax)
    return secretRefusal(
      `${application} has ${versions.size} secrets, which is the limit`,
      'remove one: fleetctl secret list',
    )
  const only = [...new Set(input.only ?? before?.only)].sort()
  // The values are compared in clear: a stored hash would let a reader of the store guess a password.
  const old = before && (await vault.openSecret({ application, name, version: before.version }, signal))
  const isSame = old?.ok === true && isSameBytes(old.value.value, value.value) && old.value.only.join() === only.join()

  // A dry run must not tell whether a guess is the stored value.
  let version = isSame && !isDryRun ? before?.version : undefined
  if (version === undefined) {
    // A damaged index may have been deleted. Machines would keep their old value for a version that is used again.
    const named = [...stored.revisions.values()].flatMap(revisionSecrets).filter((each) => each.name === name)
    const lastVersion = index.find((each) => each.name === name)?.lastVersion ?? 0
    const next = named.reduce((highest, each) => Math.max(highest, each.version ?? 0), lastVersion) + 1
    const refusal = await checkSecretChange(context, call, { name, version: next, only }, isForced)
    if (refusal !== undefined) return refusal
    if (isDryRun) return { version: next, isChanged: true, only }
    const [recipient] = record.recipients
    const sealed = await vault.cipher.encrypt(value.value, [recipient])
    const facts = { atMs: Math.floor(context.nowMs()), user, only, recipient }
    version = await addVersion(registry.secrets, { application, name, version: next }, sealed, facts)
    await registry.secrets.announceChange()
    call.noteRequest('application', application, `secret set ${name} (version ${version})`)
  }
  const committed = await commitSecretChange(context, call, name, isForced)
  call.noteChange(`secret ${name}: ${isSame ? 'unchanged' : `version ${version}`}`)
  if (committed.ok) return { version, isChanged: !isSame, only, plan: committed.value }
  return errorReply(committed.error.status, `${name} is stored, but no revision was made: ${committed.error.message}`)
}

export const removeSecret: RouteHandler<'removeSecret'> = async (context, call) => {
  const { secrets } = context.registry
  const { name: application, input, signal } = call
  call.noteChange(`secret ${input.secret}`)
  const denial = authorize(call)
  if (denial !== undefined) return denial
  const versionsIn = (index: Parameters<typeof listVersions>[0]) =>
    listVersions(index).filter(({ name, isPending }) => name === input.secret && !isPending)
  if (versionsIn(await secrets.readIndex(application, signal)).length === 0)
    return errorReply(404, `there is no secret ${application}/${input.secret}`)
  const refusal = await refuseIfNamed(context, call, input.secret)
  if (refusal !== undefined) return refusal
  if (input.secret === backupSecretName && !input.hasBackupPassword) {
    const { text, hint } = backupPasswordRefusal(application)
    return secretRefusal(text, hint)
  }
  if (input.isDryRun) return undefined
  const marked = await secrets.changeIndex(application, (index) =>
    index.map((secret) => (secret.name === input.secret ? { ...secret, current: undefined } : secret)),
  )
  // An `apply` may have committed meanwhile. Its revision then keeps the secret: see `effectiveVersions`.
  const lateRefusal = await refuseIfNamed(context, call, input.secret)
  if (lateRefusal !== undefined) return lateRefusal
  await deleteVersions(secrets, application, versionsIn(marked))
  call.noteRequest('application', application, `secret remove ${input.secret}`)
  return undefined
}

async function refuseIfNamed(
  { registry, readView }: ApiContext,
  { name: application, signal }: RouteRequest,
  secret: string,
): Promise<ErrorReply | undefined> {
  const uses = secretsInUse(await registry.applications.read(application, signal), await readView(1, signal))
  if (uses === undefined)
    return secretRefusal(
      `a revision of ${application} cannot be read`,
      `apply it again: fleetctl apply ${application}/`,
    )
  const unit = uses.find(({ name }) => name === secret)?.unit
  if (unit === undefined) return undefined
  const hint = `take it out of Secret= in that unit's file, and let the update finish: fleetctl apply ${application}/`
  return secretRefusal(`${unit} names the secret ${secret}`, hint)
}
