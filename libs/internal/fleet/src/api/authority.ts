/** The routes of the cluster's CA, an extension of fleet's API: join tokens, revocation, renewal, rotation and backups. */
import type { RouteName } from '@cluster/fleet-api'
import { describeError, isClusterError } from '@cluster/prelude'
import { agentOnlyDenialMessage } from './access.ts'
import type { AuthorityPort } from './authority-port.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { checkCopiesWithout } from './large-files.ts'
import { errorReply, noMembersReply } from './reply.ts'
import { removeMember } from './store.ts'

type Handle<Name extends RouteName> = (
  context: ApiContext & { readonly authority: AuthorityPort },
  call: Parameters<RouteHandler<Name>>[1],
) => ReturnType<RouteHandler<Name>>

/** Refuses the request on a machine without the CA, and turns the CA's refusals into replies. */
const withAuthority =
  <Name extends RouteName>(handle: Handle<Name>): RouteHandler<Name> =>
  async ({ authority, ...context }, call) => {
    if (authority === undefined)
      return context.agent === undefined ? noMembersReply() : errorReply(409, agentOnlyDenialMessage)
    try {
      return await handle({ ...context, authority }, call)
    } catch (error) {
      if (!isClusterError(error) || !/^(trust|fleet\/backup)/.test(error.code)) throw error
      // After a 503, a client with several endpoints asks the next member.
      const isLocal = error.code !== 'trust/refused' && call.request.peer.kind === 'tcp'
      return errorReply(isLocal ? 503 : 409, describeError(error).join('\n'))
    }
  }

const revokeMachine = withAuthority<'revokeMachine'>(
  async (context, { name, input, request, signal, noteChange, noteRequest }) => {
    const { authority, store, clusterInfo } = context
    if (name === authority.machine) {
      const message = 'a member cannot revoke itself: use another member'
      return errorReply(request.peer.kind === 'tcp' ? 503 : 409, message)
    }
    const { keep = 'nothing' } = input
    noteChange(keep === 'identity' ? 'revoke, for a successor' : 'revoke')
    noteRequest('machine', name, 'revoke')
    // The member is removed first: the store may need its vote to commit the removal.
    // `list` waits for a member that is down, which would slow down the revocation of many agents.
    if ((await clusterInfo?.())?.members.some(({ machineId }) => machineId === name) !== false) {
      await authority.checkKey()
      const replica = (await store?.list())?.find((one) => one.name === name && !one.isExternal)
      const refusal = await (replica === undefined
        ? checkCopiesWithout(context, name, signal)
        : removeMember(context, replica.id, signal))
      if (refusal !== undefined) return refusal
    }
    return (await authority.revoke(name, keep)) ? undefined : errorReply(409, `no machine has had the ID ${name}`)
  },
)

export const authorityHandlers = {
  revokeMachine,
  authority: withAuthority<'authority'>(({ authority }, { signal }) => authority.status(signal)),
  renewCertificates: withAuthority<'renewCertificates'>(({ authority }) => authority.renewAll().then(() => undefined)),
  rotateAuthority: withAuthority<'rotateAuthority'>(({ authority }) => authority.beginRotation()),
  listJoinTokens: withAuthority<'listJoinTokens'>(({ authority }) => authority.listTokens()),
  createJoinToken: withAuthority<'createJoinToken'>(async ({ authority }, { input, noteChange }) => {
    const created = await authority.createToken(input)
    const { minutes, uses, replaces = [] } = input
    const limit = replaces.length === 0 ? `${uses} uses` : `replaces ${replaces.join(' ')}`
    noteChange(`token ${created.id} for ${created.role}s, ${minutes} minutes, ${limit}`)
    return created
  }),
  cancelJoinToken: withAuthority<'cancelJoinToken'>(async ({ authority }, { name }) =>
    (await authority.cancelToken(name)) ? undefined : errorReply(404, `there is no token ${name}`),
  ),
  backup: withAuthority<'backup'>(({ authority }) => authority.createBackup()),
  saveBackup: withAuthority<'saveBackup'>(({ authority }) => authority.saveBackup()),
  backupKey: withAuthority<'backupKey'>(({ authority }) => authority.backupKey()),
  replaceBackupKey: withAuthority<'replaceBackupKey'>(async ({ authority, registry, readView }, { signal }) => {
    const hasSecrets = (await readView(1, signal)).records.secretsChanged.has('')
    const keys = await authority.replaceBackupKey()
    // The key of the secrets follows. The caller must get the key even if this fails: the keepers also look by themselves.
    if (hasSecrets) await registry.secrets.announceChange().catch(() => undefined)
    return keys
  }),
}
