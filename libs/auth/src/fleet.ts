/**
 * The authorization rules of fleet's API. A role is a name (`operator`), optionally with a scope (`operator:web@*`). A
 * unit scope limits what the user can change, but not what the user can read. It is a glob, or an application (`shop/`).
 */
import type { AuthorizationRules } from './decide.ts'

type UnitSubject = {
  /** `undefined`: the right for any one unit is enough. */
  readonly unit: string | undefined
  /** The application that owns the unit or, if the name is free, that is about to make it. */
  readonly application?: string | undefined
}

/** The access that a request needs. */
export type FleetAccess =
  /** Read units, machines and their states. With `logOf`, read the logs of that machine. */
  | { readonly action: 'read'; readonly logOf?: string | undefined }
  /** Start, stop or restart a unit that is already submitted. */
  | ({ readonly action: 'run' } & UnitSubject)
  /** Create or change a unit file. This allows running any command as root. */
  | ({ readonly action: 'submit' } & UnitSubject)
  /** Run any command with the rights and the secrets of a unit. */
  | ({ readonly action: 'exec' } & UnitSubject)
  /** Change one machine. Without `machine`, change cluster settings, users or roles. */
  | { readonly action: 'manage'; readonly machine?: string | undefined }

type RoleKind = {
  readonly actions: readonly FleetAccess['action'][]
  /** The kind of scope that may follow the colon. */
  readonly scope?: 'units' | 'machine'
}

const roleKinds: Readonly<Record<string, RoleKind>> = {
  viewer: { actions: ['read'] },
  operator: { actions: ['read', 'run'], scope: 'units' },
  deployer: { actions: ['read', 'run', 'exec', 'submit'], scope: 'units' },
  admin: { actions: ['read', 'run', 'exec', 'submit', 'manage'] },
  // The role of one machine's fleetd.
  agent: { actions: ['read', 'manage'], scope: 'machine' },
}

/** Validates a role string. Returns a description of the problem, or undefined if it is valid. */
export function validateFleetRole(role: string): string | undefined {
  const { kind, name, scope } = readRole(role)
  if (kind === undefined)
    return `there is no role ${JSON.stringify(name)}: expected ${Object.keys(roleKinds).join(', ')}`
  if (scope === '') return `nothing follows the colon in ${JSON.stringify(role)}`
  if (scope === undefined) return kind.scope === 'machine' ? `which machine? ${name}:ID` : undefined
  return kind.scope === undefined ? `the role ${name} is for everything: leave out ":${scope}"` : undefined
}

/** The rules of fleet's API. Guests may do nothing, and an invalid role grants nothing. */
export const fleetAccessRules: AuthorizationRules<FleetAccess> = {
  guestAllows: () => undefined,
  roleAllows: (role, access) => {
    const { kind, scope } = readRole(role)
    if (kind === undefined || validateFleetRole(role) !== undefined || !kind.actions.includes(access.action)) return
    return covers(kind, scope, access) ? `role ${role} may ${access.action}` : undefined
  },
}

function readRole(role: string) {
  const colon = role.indexOf(':')
  const name = colon < 0 ? role : role.slice(0, colon)
  const kind = Object.hasOwn(roleKinds, name) ? roleKinds[name] : undefined
  return { kind, name, scope: colon < 0 ? undefined : role.slice(colon + 1) }
}

function covers(kind: RoleKind, scope: string | undefined, access: FleetAccess): boolean {
  if (scope === undefined) return true
  if (access.action === 'read') return kind.scope !== 'machine' || (access.logOf ?? scope) === scope
  if (access.action === 'manage') return kind.scope === 'machine' && access.machine === scope
  if (kind.scope !== 'units') return false
  if (access.unit === undefined) return true
  if (!scope.endsWith('/')) return matches(scope, access.unit)
  return access.application !== undefined && matches(scope, `${access.application}/`)
}

/** Glob matching in which `*` matches any text, and no other character is special. */
function matches(pattern: string, text: string): boolean {
  const [first = '', ...others] = pattern.split('*')
  const last = others.pop()
  if (last === undefined) return text === pattern
  if (text.length < first.length + last.length || !text.startsWith(first) || !text.endsWith(last)) return false
  let rest = text.slice(first.length, text.length - last.length)
  for (const part of others) {
    const at = rest.indexOf(part)
    if (at < 0) return false
    rest = rest.slice(at + part.length)
  }
  return true
}
