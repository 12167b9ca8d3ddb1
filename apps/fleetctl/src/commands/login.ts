/** `fleetctl login`: exchanges a login line for a session, and saves it as the current context. Not in the original. */

import { defineCommand } from '@cluster/cli'
import { connectSession, type FleetSession, isSameCluster, logIn, logOut, parseLoginToken } from '@cluster/fleet-api'
import { pluralize } from '@cluster/fleet-ops/internal'
import { contextsPath, localContextName, type NamedContext, updateContexts } from '@cluster/fleet-ops/internal/node'
import { connectionSourceOf } from '../connection-source.ts'
import type { CommandContext } from '../context.ts'
import { createRequestLog, printDone, printFailure, printStderr, printUsage } from '../print/messages.ts'

export const command = defineCommand({
  usage: '[NAME]',
  description:
    'Reads from stdin the line that "fleetctl auth login-line USER" prints on a member. Needs no root and no fleetd.\n' +
    'Saves the login as the context NAME (default: USER@ADDRESS), and makes that the current one.\n' +
    'It replaces a context of that name, or else an earlier login of the same user to the same cluster.',
  examples: [
    { line: 'fleetctl login', about: 'Asks for the line' },
    { line: 'fleetctl login production', about: 'The same, and names the context' },
  ],
  argsMax: 1,
  run: async (context: CommandContext, { args: [given] }) => {
    const name = given ?? (context.settings.context || undefined)
    // The argument is not repeated, because it may be the secret.
    if (name !== undefined && (!/^\w[\w.@-]{0,63}$/.test(name) || name === localContextName)) {
      const rule = `A context's name has letters, digits and "._@-", and is not "${localContextName}"`
      return printUsage(context, `${rule}. The login line is read from stdin`, 'login production')
    }
    return await run(context, name).catch((error: unknown) => printFailure(context, 'Error logging in: ', error))
  },
})

async function run(context: CommandContext, given: string | undefined): Promise<number> {
  const { signal } = context
  const path = contextsPath(connectionSourceOf(context))
  const login = parseLoginToken(await context.askPassword('Paste the login line: '))
  // The line works only once, so find out first whether the result can be saved.
  await updateContexts(path, (file) => file)
  const onRequestLog = createRequestLog(context)
  const { session, roles } = await logIn(login, { onRequestLog, signal })

  let name = ''
  let replaced: NamedContext | undefined
  const isSameLogin = (other: FleetSession): boolean => other.user === session.user && isSameCluster(other, session)
  await updateContexts(path, ({ contexts }) => {
    name = given ?? contexts.find(isSameLogin)?.name ?? unusedName(session, contexts)
    replaced = contexts.find((other) => other.name === name)
    return { current: name, contexts: [...contexts.filter((other) => other !== replaced), { name, ...session }] }
  })
  if (replaced !== undefined) {
    await using fleet = connectSession({ session: isSameLogin(replaced) ? session : replaced, onRequestLog })
    const hasEnded = await logOut(fleet, replaced, signal).then(
      () => true,
      () => false,
    )
    printStderr(context, `Replaced the context ${name}.${hasEnded ? '' : ' Its old login could not be ended.'}`)
  }
  const cluster = `a cluster of ${pluralize(session.members.length, 'member')}`
  return printDone(
    context,
    `Logged in to ${cluster} as ${session.user} (${roles.join(', ')}). The current context is ${name}.`,
  )
}

function unusedName({ user, members }: FleetSession, contexts: readonly NamedContext[]): string {
  const base = `${user}@${members.map(({ url }) => new URL(url).hostname.replace(/[[\]]/g, '')).sort()[0]}`.replace(
    /[^\w.@-]+/g,
    '_',
  )
  for (let count = 1; ; count++) {
    const name = count === 1 ? base : `${base}-${count}`
    if (contexts.every((other) => other.name !== name)) return name
  }
}
