/** The global flags as the settings of a connection. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { defaultEndpoint, defaultStateDirectory } from '@cluster/fleet-api'
import { type ConnectionSource, localContextName } from '@cluster/fleet-ops/internal/node'
import type { CommandContext } from './context.ts'

type Surroundings = Pick<CommandContext, 'io' | 'host' | 'settings' | 'settingSources'>

export const connectionSourceOf = ({ io, host, settings, settingSources }: Surroundings): ConnectionSource => ({
  settings,
  originOf(key) {
    const { kind } = settingSources[key]
    return kind === 'flag' ? 'argument' : kind === 'default' ? kind : 'environment'
  },
  nameOf: (key) => `--${key.replace(/[A-Z]/g, '-$&').toLowerCase()}`,
  env: io.env,
  homeFolder: host.homeFolder,
})

/** Whether this computer has a fleetd, or has joined a cluster. */
export const isClusterMachine = (): boolean =>
  existsSync(new URL(defaultEndpoint).pathname) || existsSync(join(defaultStateDirectory, 'trust'))

/** The same surroundings without a context, for a command that is about this machine. */
export const withLocalContext = <Context extends Surroundings>(context: Context): Context => ({
  ...context,
  settings: { ...context.settings, context: localContextName },
})
