/** Decides whether a command uses a context of `fleetctl login`. Without one, it costs a single file system call. */

import { existsSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { defaultEndpoint, defaultStateDirectory } from '@cluster/fleet-api'
import type { CommandContext } from './context.ts'

/** The name that stands for no context: the fleetd of this machine. */
export const localContextName = 'local'

type Surroundings = Pick<CommandContext, 'io' | 'host' | 'settings' | 'settingSources'>

/** The path of the file of contexts, by the XDG Base Directory Specification. */
export function contextsPath({ io, host }: Pick<CommandContext, 'io' | 'host'>): string {
  const given = io.env['XDG_CONFIG_HOME'] ?? ''
  return join(isAbsolute(given) ? given : join(host.homeFolder, '.config'), 'fleetctl', 'contexts.json')
}

/** Whether the settings name a context, or leave the choice to the current one. */
export function mayUseContext(surroundings: Surroundings): boolean {
  const { io, settings, settingSources } = surroundings
  if (settings.context === localContextName) return false
  if (settingSources.context.kind === 'flag' && settings.context !== '') return true
  if (settingSources.endpoint.kind !== 'default' || settings.tunnel !== '' || settings.driver !== 'API') return false
  if (settings.context !== '') return true
  // A system service, such as a sidekick, has no HOME. It must stay with its machine's cluster when root logs in to another.
  const isService = io.env['INVOCATION_ID'] !== undefined && io.env['HOME'] === undefined
  return !isService && existsSync(contextsPath(surroundings))
}

/** Whether this computer has a fleetd, or has joined a cluster. */
export const isClusterMachine = (): boolean =>
  existsSync(new URL(defaultEndpoint).pathname) || existsSync(join(defaultStateDirectory, 'trust'))

/** The same surroundings without a context, for a command that is about this machine. */
export const withLocalContext = <Context extends Surroundings>(context: Context): Context => ({
  ...context,
  settings: { ...context.settings, context: localContextName },
})
