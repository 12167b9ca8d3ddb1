/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { createAgentStorageQuota } from './agent-quota.ts'
export { parseAuthorization } from './credentials.ts'
export {
  defaultGuestRole,
  etcdV2Rules,
  guestRoleName,
  rootRole,
  rootUserName,
  userToPrincipal,
  withRootRole,
} from './etcd-v2.ts'
export { createFailedLoginTracker, rateLimitKeyForAddress } from './failed-logins.ts'
export { type FleetAccess, fleetAccessRules, validateFleetRole } from './fleet.ts'
export type { KeyPatterns, Permissions } from './permission.ts'
export { hasNoPatterns, noPermissions } from './permission.ts'
export { type Role, type RoleUpdateError, updateRole } from './role.ts'
export { defaultSharedPrefixes, findSharedPrefixProblem, sharedPrefixPermissions } from './shared-prefixes.ts'
export {
  type AgentAuthContext,
  type AgentStorePermission,
  agentNonRegistryPermissions,
  agentValueBytesMax,
  authorizeAgentRequest,
  type StoreRequest,
} from './store.ts'
export { trustStoreKeyPaths } from './trust-keys.ts'
export { type User, type UserUpdateError, updateUser } from './user.ts'
