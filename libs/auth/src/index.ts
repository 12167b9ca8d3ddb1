/**
 * Authorization as pure functions: users, roles, key patterns and decisions. The caller hashes and compares passwords.
 * `etcdV2Rules` are the rules of etcd's v2 API, `fleetRules` those of fleet's API, and `agentRights` limit what a
 * machine may do in the store.
 * @packageDocumentation
 */
export { createAgentQuota } from './agent-quota.ts'
export { type Credentials, parseAuthorization } from './credentials.ts'
export { type Decision, decide, type Principal, type Rules } from './decide.ts'
export { type EtcdV2Access, etcdV2Rules, principalOf } from './etcd-v2.ts'
export { createFailedLogins, type FailedLogins, rateLimitKeyOf } from './failed-logins.ts'
export { type FleetAccess, fleetRoleProblem, fleetRules } from './fleet.ts'
export type { KeyAccess, Patterns, Permissions } from './permission.ts'
export { type Role, type RoleChange, type RoleRefusal, updateRole } from './role.ts'
export {
  type AgentFacts,
  type AgentRight,
  agentRightsOutsideFleet,
  decideForAgent,
  type StoreRequest,
} from './store.ts'
export { trustKeysOf } from './trust-keys.ts'
export { type User, type UserChange, type UserRefusal, updateUser } from './user.ts'

// For servers that store users and roles as etcd does.

export { defaultGuestRole, guestName, rootName, rootRole, withRootRole } from './etcd-v2.ts'
export { type DuplicatePattern, hasNoPatterns, noPermissions } from './permission.ts'
