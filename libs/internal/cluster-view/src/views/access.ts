/** The users and their permissions, by the rules with which fleetd decides. */

import { type FleetAccess, fleetAccessRules } from '@cluster/auth/internal'
import type { FleetAccessRules } from '@cluster/fleet-api'
import { areRolesEnforced, compareNames, rolesOffText } from '@cluster/fleet-ops/internal'
import { compileFilter } from '../filter.ts'
import { countOf } from '../text.ts'
import { polledView } from '../view.ts'

const usersMax = 100

export const accessView = polledView(5000, async ({ fleet, signal }, { q = '' }: { readonly q?: string | undefined }) =>
  describeAccess(await fleet.accessRules(signal), q),
)

const actions = [
  ['read', 'See'],
  ['run', 'Start, stop'],
  ['submit', 'Submit, destroy'],
  ['manage', 'Manage'],
] as const

type User = FleetAccessRules['users'][number]

/** @param q a filter, with the field `role` */
export function describeAccess({ isOn, users }: FleetAccessRules, q: string) {
  const matching = users
    .filter(
      compileFilter<User>(q, { names: ({ name }) => [name], fields: { role: ({ roles }) => roles.map(roleKind) } }),
    )
    .sort((one, other) => compareNames(one.name, other.name))
  return {
    headline: isOn ? 'Access control is on' : 'Access control is off for client certificates',
    detail: `${isOn ? 'Every user may do only what their roles allow.' : rolesOffText} Anyone who can use the socket of a fleetd may do everything.`,
    actions: actions.map(([, title]) => title),
    total: users.length,
    users: matching.slice(0, usersMax).map((user) => {
      const { name, roles, hasToken, hasPassword, sessionCount = 0 } = user
      const isEnforced = areRolesEnforced(isOn, user)
      const credentials = [
        sessionCount > 0 && countOf(sessionCount, 'login'),
        hasToken && 'token',
        hasPassword && 'password',
      ]
      return {
        name,
        roles,
        credentials: credentials.filter(Boolean).join(', ') || 'client certificate',
        isEnforced,
        /** For each of `actions`: for everything, for nothing, or the units, applications or machines. */
        rights: actions.map(([action]) => !isEnforced || scopesOf(roles, action)),
      }
    }),
    omitted: Math.max(0, matching.length - usersMax),
    command: 'fleetctl auth list',
    changes: [
      { text: 'Let a person log in, as a viewer at first', command: 'fleetctl auth login-line USER' },
      { text: 'Give a role, here for some units', command: "fleetctl auth grant USER 'deployer:web@*'" },
      { text: 'Take all roles and logins away', command: 'fleetctl auth revoke USER' },
      { text: 'Explain a decision', command: 'fleetctl auth can-i USER stop UNIT' },
      isOn
        ? { text: 'Stop enforcing roles for certificates', command: 'fleetctl auth off' }
        : { text: 'Enforce roles for certificates too', command: 'fleetctl auth on' },
    ],
  }
}

const roleKind = (role: string): string => role.replace(/:.*/s, '')

function scopesOf(roles: readonly string[], action: FleetAccess['action']): boolean | readonly string[] {
  const scopes = roles.flatMap((role) => {
    const scope = role.slice(roleKind(role).length + 1)
    const access: FleetAccess =
      action === 'read' ? { action } : action === 'manage' ? { action, machine: scope } : { action, unit: undefined }
    // A scope limits what a user can change, and not what the user can see.
    return fleetAccessRules.roleAllows(role, access) === undefined ? [] : action === 'read' ? '' : scope
  })
  return scopes.length > 0 && (scopes.includes('') || [...new Set(scopes)])
}
