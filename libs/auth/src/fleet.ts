/**
 * The rules of fleet's API. A role is a name, `operator`, or a name and what it is for: `operator:web@*`. Such a pattern
 * limits what somebody changes, not what he sees.
 */
import type { Rules } from './decide.ts'

/** What a request wants. */
export type FleetAccess =
  /** Lists, states, reasons; with `logOf`, the logs on that machine. */
  | { readonly action: 'read'; readonly logOf?: string | undefined }
  /** Start, stop and restart what the cluster has. */
  | { readonly action: 'run'; readonly unit: string }
  /** Decide what a unit does. Whoever may can run anything as root. */
  | { readonly action: 'submit'; readonly unit: string }
  /** Change a machine, or without one the cluster itself, and who may do what. */
  | { readonly action: 'manage'; readonly machine?: string | undefined }

type RoleKind = {
  readonly actions: readonly FleetAccess['action'][]
  /** What may stand behind the colon. */
  readonly scope?: 'units' | 'machine'
}

const roleKinds: Readonly<Record<string, RoleKind>> = {
  viewer: { actions: ['read'] },
  operator: { actions: ['read', 'run'], scope: 'units' },
  deployer: { actions: ['read', 'run', 'submit'], scope: 'units' },
  admin: { actions: ['read', 'run', 'submit', 'manage'] },
  // Of the fleetd on one machine.
  agent: { actions: ['read', 'manage'], scope: 'machine' },
}

/** Why no role is called so, in words; undefined: it is one. */
export function fleetRoleProblem(role: string): string | undefined {
  const { kind, name, scope } = readRole(role)
  if (kind === undefined)
    return `there is no role ${JSON.stringify(name)}: expected ${Object.keys(roleKinds).join(', ')}`
  if (scope === '') return `nothing follows the colon in ${JSON.stringify(role)}`
  if (scope === undefined) return kind.scope === 'machine' ? `which machine? ${name}:ID` : undefined
  return kind.scope === undefined ? `the role ${name} is for everything: leave out ":${scope}"` : undefined
}

/** Guests may do nothing. A role that is none gives no rights. */
export const fleetRules: Rules<FleetAccess> = {
  guestAllows: () => undefined,
  roleAllows: (role, access) => {
    const { kind, scope } = readRole(role)
    if (kind === undefined || fleetRoleProblem(role) !== undefined || !kind.actions.includes(access.action)) return
    return covers(kind, scope, access) ? `role ${role} may ${access.action}` : undefined
  },
}

function readRole(role: string): {
  readonly kind?: RoleKind | undefined
  readonly name: string
  readonly scope?: string
} {
  const colon = role.indexOf(':')
  const name = colon < 0 ? role : role.slice(0, colon)
  const kind = Object.hasOwn(roleKinds, name) ? roleKinds[name] : undefined
  return colon < 0 ? { kind, name } : { kind, name, scope: role.slice(colon + 1) }
}

function covers(kind: RoleKind, scope: string | undefined, access: FleetAccess): boolean {
  if (scope === undefined) return true
  if (access.action === 'read') return kind.scope !== 'machine' || (access.logOf ?? scope) === scope
  if (access.action === 'manage') return kind.scope === 'machine' && access.machine === scope
  return kind.scope === 'units' && matches(scope, access.unit)
}

/** `*` stands for any text; everything else for itself. */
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
