/**
 * Whether a role may do something, and why. `checkAccess` decides for roles with key patterns, `checkFleetAccess` for
 * the roles of fleet's API, and `decideAccess` for rules of your own. The caller authenticates the client.
 * @packageDocumentation
 */
export {
  type AccessRequest,
  type AccessResult,
  type ClientRoles,
  checkAccess,
  checkFleetAccess,
  type FleetAccessRequest,
  type Roles,
} from './check-access.ts'
export { type AccessDecision, type AuthorizationRules, decideAccess, type Principal } from './decide.ts'
export { AuthError, type AuthErrorCode, isAuthError } from './errors.ts'
