/**
 * Who may do what: users, roles, patterns over keys and decisions, as pure functions. Passwords are hashed and compared
 * by the caller. `etcdV2Rules` are the rules of etcd's v2 API, `fleetRules` those of fleet's, and `agentRights` say
 * what a machine may do in the store.
 * @packageDocumentation
 */
export { createAgentRoom } from './agent-room.ts'
export { type Credentials, parseAuthorization } from './credentials.ts'
export { type Decision, decide, type Principal, type Rules } from './decide.ts'
export { type EtcdV2Access, etcdV2Rules, principalOf } from './etcd-v2.ts'
export { createFailedLogins, type FailedLogins, sourceOf } from './failed-logins.ts'
export { type FleetAccess, fleetRoleProblem, fleetRules } from './fleet.ts'
export type { KeyAccess, Patterns, Permissions } from './permission.ts'
export { type Role, type RoleChange, type RoleRefusal, updateRole } from './role.ts'
export { type AgentFacts, type AgentRight, agentRights, decideForAgent, type StoreRequest } from './store.ts'
export { type User, type UserChange, type UserRefusal, updateUser } from './user.ts'

// For whoever keeps users and roles as etcd does.

export { defaultGuestRole, guestName, rootName, rootRole, withRootRole } from './etcd-v2.ts'
export { type DuplicatePattern, isEmpty, noPermissions } from './permission.ts'
