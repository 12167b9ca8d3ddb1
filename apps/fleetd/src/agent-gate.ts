/** The rights and the quota that a member applies to the requests of agents, wherever its store is. */
import { sharedPrefixPermissions } from '@cluster/auth/internal'
import { agentRights, createKeyspace } from '@cluster/fleet'
import { systemClock } from '@cluster/prelude'
import { defaultNetworkPrefix } from '@cluster/subnet/internal'
import { createAgentAuthorizer } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'
import type { LifecycleAndLoggers } from './listeners.ts'

export const createAgentGate = (config: FleetdConfig, { audit }: Pick<LifecycleAndLoggers, 'audit'>) =>
  createAgentAuthorizer({
    rights: [...agentRights, ...sharedPrefixPermissions(config.agentSharedPrefixes)],
    fleetPrefix: createKeyspace(config.etcdKeyPrefix).prefix,
    overlayPrefix: defaultNetworkPrefix,
    clock: systemClock,
    audit,
  })
