/** The check of a right in one call, for roles with key patterns and for the roles of fleet's API. */
import { type ArgumentRule, excerpt, argumentRules as is } from '@cluster/prelude'
import { validate } from './errors.ts'
import { type FleetAccess, fleetAccessRules, validateFleetRole } from './fleet.ts'
import { matchesKey } from './permission.ts'

/**
 * The key patterns of each role, by action: `{ reader: { read: ['/*'] } }`. A pattern that ends in `*` covers every key
 * that begins with the text before it. Any other pattern covers one key.
 */
export type Roles = { readonly [role: string]: { readonly [action: string]: readonly string[] | undefined } }

/** The role or the roles of an authenticated client. A client without a role may do nothing. */
export type ClientRoles = string | readonly string[] | undefined

/** The question of {@link checkAccess}. */
export type AccessRequest = {
  readonly role: ClientRoles
  /** `read`, `write`, or any other action that the roles name. */
  readonly action: string
  /** Compared as it is: `..` and percent escapes are not resolved. */
  readonly key: string
}

/** The question of {@link checkFleetAccess}. */
export type FleetAccessRequest = {
  /** `viewer`, `operator`, `deployer` or `admin`; the middle two may have a scope: `operator:web@*`, `deployer:shop/`. */
  readonly role: ClientRoles
  readonly action: FleetAccess['action']
  /** The unit to act on, for a scope such as `web@*`. Without it, such a scope allows only `read`. */
  readonly unit?: string | undefined
  /** The application that owns the unit, for a scope such as `shop/`: `shop`. */
  readonly application?: string | undefined
}

/** Whether an access is allowed. `reason` is a sentence for logs and responses; do not parse it. */
export type AccessResult = { readonly allowed: boolean; readonly reason: string }

const roleRule = is.optional(is.either(is.string, is.arrayOf(is.string)))
const requestRules = { role: roleRule, action: is.string, key: is.string }
const fleetRequestRules = {
  role: roleRule,
  action: is.oneOf(['read', 'run', 'exec', 'submit', 'manage']),
  unit: is.optional(is.string),
  application: is.optional(is.string),
}
const recordRule: ArgumentRule = {
  expected: "an object, as in { reader: { read: ['/*'] } }",
  test: (value) => is.object.test(value) && !(value instanceof Map),
}
// etcd takes any other `*` literally. Its author has meant a wildcard, so it is refused here.
const patternsRule = is.optional(
  is.arrayOf({
    ...is.string,
    expected: 'a key, or a prefix followed by one *',
    test: (value) => typeof value === 'string' && !value.slice(0, -1).includes('*'),
  }),
)

/**
 * Whether one of a client's roles has a pattern that allows the action on the key. An unknown role or action is denied.
 * @throws AuthError `auth/invalid-argument`, also for a pattern with a `*` before its end
 */
export function checkAccess(roles: Roles, request: AccessRequest): AccessResult {
  validate.argument('roles', roles, recordRule)
  for (const [role, actions] of Object.entries(roles)) {
    validate.argument(`roles.${role}`, actions, recordRule)
    for (const [action, patterns] of Object.entries(actions))
      validate.argument(`roles.${role}.${action}`, patterns, patternsRule)
  }
  validate.options('request', request, requestRules)
  const { action, key } = request
  return checkEachRole(request.role, (role) => {
    const actions = ownMember(roles, role)
    if (actions === undefined) return denied(`there is no role ${JSON.stringify(excerpt(role))}`)
    const pattern = ownMember(actions, action)?.find((one) => matchesKey(one, key))
    if (pattern === undefined) return denied(`role ${role} may not ${excerpt(action)} ${excerpt(key)}`)
    return { allowed: true, reason: `role ${role} may ${action} ${pattern}` }
  })
}

/**
 * Whether one of a client's roles allows the action, by the rules of fleet's API. An invalid role is denied.
 * @throws AuthError `auth/invalid-argument`
 */
export function checkFleetAccess(request: FleetAccessRequest): AccessResult {
  validate.options('request', request, fleetRequestRules)
  // For the API's rules, no unit means any one unit. Here it means all of them, which only the scope `*` covers.
  const { action, unit = '', application } = request
  return checkEachRole(request.role, (role) => {
    const rule = fleetAccessRules.roleAllows(role, { action, unit, application })
    if (rule !== undefined) return { allowed: true, reason: rule }
    return denied(validateFleetRole(role) ?? `role ${excerpt(role)} may not ${action} ${excerpt(unit)}`.trimEnd())
  })
}

function checkEachRole(roles: ClientRoles, checkRole: (role: string) => AccessResult): AccessResult {
  const results = [roles ?? []].flat().map(checkRole)
  const reasons = results.map(({ reason }) => reason).join('; ')
  return results.find(({ allowed }) => allowed) ?? denied(reasons || 'the client has no role')
}

const denied = (reason: string): AccessResult => ({ allowed: false, reason })

/** Names come from clients, so `constructor` must not find a member of `Object.prototype`. */
const ownMember = <Value>(record: Readonly<Record<string, Value>>, name: string): Value | undefined =>
  Object.hasOwn(record, name) ? record[name] : undefined
