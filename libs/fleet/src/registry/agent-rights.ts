/** The rights of an agent in the store, derived from the declarations in `keys.ts`. docs/security.md shows the same table. */
import { type AgentRight, agentRightsOutsideFleet, trustKeysOf } from '@cluster/auth'
import { keyDeclarations, registryDirectories } from './keys.ts'

/** In the notation of `AgentRight.key`: `{machine}` becomes the agent's own ID, and any other placeholder a wildcard. */
const patternOf = (path: string): string => `FLEET${path.replace('{machine}', 'ID').replace(/\{\w+\}/g, '*')}`

const trustKeys = trustKeysOf(patternOf(registryDirectories.trust.path))

/** What a machine with an agent's certificate may read and write. Pass it to `decideForAgent` of `@cluster/auth`. */
export const agentRights: readonly AgentRight[] = [
  { key: 'FLEET/**', read: true },
  ...Object.values(registryDirectories).flatMap((directory) =>
    'agentMayRead' in directory ? [{ key: `${patternOf(directory.path)}/**`, read: true } as const] : [],
  ),
  ...keyDeclarations.flatMap(([, { path, agentMay }]) => (agentMay ? [{ key: patternOf(path), ...agentMay }] : [])),
  { key: trustKeys.certificate('ID'), delete: () => true },
  { key: trustKeys.report('ID'), put: () => true },
  ...agentRightsOutsideFleet,
]
