/** Opens the client of a context. Loaded on demand, because most machines have none. */

import type { ConnectionOptions, FleetClient } from '@cluster/fleet-api'
import { connectSession } from '@cluster/fleet-api'
import { describeError, type Handle } from '@cluster/prelude'
import { contextsPath, isClusterMachine, localContextName } from './choose-context.ts'
import type { CommandContext } from './context.ts'
import { isExposed, type NamedContext, readContexts, requireContext, updateContexts } from './files/contexts-file.ts'
import { printLogLine, printStderr, settingsError } from './print/messages.ts'

type Surroundings = Pick<CommandContext, 'io' | 'clock' | 'host' | 'settings' | 'settingSources'>

/** The context that `--context` names, or else the current one. @throws FleetctlError */
export function findContext(surroundings: Surroundings): NamedContext | undefined {
  const file = readContexts(contextsPath(surroundings))
  const name = surroundings.settings.context || file.current
  return name === undefined || name === localContextName ? undefined : requireContext(file, name)
}

/** Creates the client of the chosen context, if there is one. It saves what it learns about the cluster. */
export function openContext(
  surroundings: Surroundings,
  options: ConnectionOptions,
): (FleetClient & Handle) | undefined {
  const session = findContext(surroundings)
  if (session === undefined) return undefined
  const path = contextsPath(surroundings)
  const endpoints = explicitEndpoints(surroundings, session.name)
  if (isExposed(path)) printLogLine(surroundings, 'WARN', `other users can read your tokens: chmod 600 ${path}`)
  if (surroundings.settings.context === '' && isClusterMachine()) {
    const other = `for the fleetd of this machine, add --context ${localContextName}`
    printStderr(surroundings, `Using the context ${session.name}; ${other}.`)
  }
  return connectSession({
    ...options,
    session,
    endpoints,
    onChange: (update) =>
      updateContexts(path, (file) => ({
        ...file,
        // The token identifies the session: its name may have gone to a new login since.
        contexts: file.contexts.map((one) => (one.token === session.token ? { ...one, ...update(one) } : one)),
      })).catch((error: unknown) => {
        const reason = describeError(error).join('; ')
        printLogLine(surroundings, 'WARN', `changes of the members and certificates are not saved: ${reason}`)
      }),
  })
}

/** The endpoints of an `--endpoint` flag beside `--context`. @throws FleetctlError for settings that a context would ignore */
function explicitEndpoints({ settings, settingSources }: Surroundings, name: string): readonly string[] | undefined {
  const ignored = (['tunnel', 'driver', 'user', 'passwordFile', 'tokenFile', 'certFile', 'caFile'] as const)
    .map((key) => settingSources[key])
    .find((source) => source.kind === 'flag')
  if (ignored !== undefined) {
    const hint = 'a context has its own addresses and credentials; use --endpoint without --context'
    throw settingsError(`${ignored.flag} does not go with the context ${name}`, hint)
  }
  if (settingSources.endpoint.kind !== 'flag') return undefined
  const endpoints = settings.endpoint.split(',').map((endpoint) => endpoint.replace(/\/$/, ''))
  if (endpoints.every((endpoint) => endpoint.startsWith('https://'))) return endpoints
  throw settingsError(
    `the token of the context ${name} is sent only over https://`,
    'leave out --context or --endpoint',
  )
}

/** Asks each member of a context separately. Returns the error for each one that does not serve the user. */
export const probeMembers = (session: NamedContext, signal: AbortSignal) =>
  Promise.all(
    session.members.map(async ({ url }) => {
      await using fleet = connectSession({ session, endpoints: [url] })
      const error = await fleet.clusterInfo(signal).then(
        () => undefined,
        (reason: unknown) => reason,
      )
      return { url, error }
    }),
  )
