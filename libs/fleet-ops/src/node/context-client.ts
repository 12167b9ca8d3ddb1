/** Opens the client of a context of `fleetctl login`. Loaded on demand, because most machines have none. */

import type { FleetClient } from '@cluster/fleet-api'
import { connectSession } from '@cluster/fleet-api'
import { describeError, type Handle } from '@cluster/prelude'
import { type ConnectionHooks, type ConnectionSource, contextsPath, settingsError } from './connection-settings.ts'
import { findContext, isExposed, updateContexts } from './contexts-file.ts'

/** Creates the client of the chosen context, if there is one. It saves what it learns about the cluster. */
export function openContext(source: ConnectionSource, hooks: ConnectionHooks): (FleetClient & Handle) | undefined {
  const { onWarning, onRequestLog, onContext } = hooks
  const session = findContext(source)
  if (session === undefined) return undefined
  const path = contextsPath(source)
  const endpoints = explicitEndpoints(source, session.name)
  if (isExposed(path)) onWarning?.(`other users can read your tokens: chmod 600 ${path}`)
  onContext?.(session.name)
  return connectSession({
    onWarning,
    onRequestLog,
    session,
    endpoints,
    onChange: (update) =>
      updateContexts(path, (file) => ({
        ...file,
        // The token identifies the session: its name may have gone to a new login since.
        contexts: file.contexts.map((one) => (one.token === session.token ? { ...one, ...update(one) } : one)),
      })).catch((error: unknown) => {
        onWarning?.(`changes of the members and certificates are not saved: ${describeError(error).join('; ')}`)
      }),
  })
}

/** The endpoints that are given beside a context. @throws FleetOpsError for settings that a context would ignore */
function explicitEndpoints({ settings, originOf, nameOf }: ConnectionSource, name: string) {
  const [context, endpoint] = [nameOf('context'), nameOf('endpoint')]
  const ignored = (['tunnel', 'driver', 'user', 'passwordFile', 'tokenFile', 'certFile', 'caFile'] as const).find(
    (key) => originOf(key) === 'argument',
  )
  if (ignored !== undefined) {
    const hint = `a context has its own addresses and credentials; use ${endpoint} without ${context}`
    throw settingsError(`${nameOf(ignored)} does not go with the context ${name}`, hint)
  }
  if (originOf('endpoint') !== 'argument') return undefined
  const endpoints = settings.endpoint.split(',').map((each) => each.replace(/\/$/, ''))
  if (endpoints.every((each) => each.startsWith('https://'))) return endpoints
  throw settingsError(
    `the token of the context ${name} is sent only over https://`,
    `leave out ${context} or ${endpoint}`,
  )
}
