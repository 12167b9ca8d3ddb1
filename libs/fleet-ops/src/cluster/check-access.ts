/** Predicts fleetd's authorization decision for a user, like `kubectl auth can-i`. */
import { decideAccess } from '@cluster/auth'
import { type FleetAccess, fleetAccessRules } from '@cluster/auth/internal'
import type { FleetAccessRules } from '@cluster/fleet-api'
import { groupOf } from '@cluster/rollout'
import { parseFleetName, withDefaultServiceSuffix } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'

const verbs: Readonly<Record<FleetAccess['action'], readonly string[]>> = {
  read: ['read', 'list', 'status', 'journal', 'cat', 'why'],
  run: ['run', 'start', 'stop', 'restart', 'load', 'unload'],
  exec: ['exec'],
  submit: ['submit', 'destroy', 'replace'],
  manage: ['manage', 'cordon', 'uncordon', 'drain', 'grant', 'revoke'],
}

/** The verbs that {@link checkAccess} knows. */
export const accessVerbs: readonly string[] = /* @__PURE__ */ (() => Object.values(verbs).flat())()

/** While enforcement is off, only users with a client certificate may do everything. */
export const areRolesEnforced = (isOn: boolean, user: FleetAccessRules['users'][number] | undefined): boolean =>
  isOn || (user !== undefined && (user.hasToken || user.hasPassword || (user.sessionCount ?? 0) > 0))

/** What it means that enforcement is off. */
export const rolesOffText =
  'Roles apply to logins, tokens and passwords. Other clients of the API may do everything until "fleetctl auth on".'

/** `subject` is the unit or machine that the verb applies to. */
export type AccessCheckRequest = { readonly user: string; readonly verb: string; readonly subject?: string | undefined }

/**
 * Predicts whether fleetd allows the user's action. `rule` is absent if roles are not enforced for this user.
 * @returns `undefined` for an unknown verb, or if the verb needs a unit and none is given
 */
export async function checkAccess(
  context: OpsContext,
  { isOn, users }: FleetAccessRules,
  { user, verb, subject }: AccessCheckRequest,
): Promise<{ readonly isAllowed: boolean; readonly rule?: string } | undefined> {
  const access = accessOf(verb, subject)
  if (access === undefined) return undefined
  const known = users.find(({ name }) => name === user)
  if (!areRolesEnforced(isOn, known)) return { isAllowed: true }
  const roles = known?.roles ?? []
  const unit = withDefaultServiceSuffix(subject ?? '')
  const isRun = access.action === 'submit' && verb !== 'replace' && (await followsTemplate(context, unit))
  const application = roles.some((role) => role.endsWith('/')) ? await ownerOf(context, unit) : undefined
  const needed: FleetAccess = 'unit' in access ? { action: isRun ? 'run' : access.action, unit, application } : access
  const { kind, rule } = decideAccess({ kind: 'user', name: user, roles }, needed, fleetAccessRules)
  return { isAllowed: kind === 'allow', rule }
}

async function ownerOf({ fleet, signal }: OpsContext, unit: string): Promise<string | undefined> {
  const applications = await fleet.listApplications(signal)
  return applications.find(({ groups }) => groups.some(({ name }) => name === groupOf(unit)))?.name
}

/** Whether the unit is an unmodified instance of a stored template; the `run` right may create and destroy those. */
async function followsTemplate({ fleet, signal }: OpsContext, unit: string): Promise<boolean> {
  const { isInstance = false, template = '' } = parseFleetName(unit) ?? {}
  const original = isInstance ? await fleet.getUnit(template, signal) : undefined
  if (original === undefined) return false
  const { options } = (await fleet.getUnit(unit, signal)) ?? original
  return JSON.stringify(options) === JSON.stringify(original.options)
}

function accessOf(verb: string, what: string | undefined): FleetAccess | undefined {
  if (verbs.read.includes(verb)) return { action: 'read' }
  if (verbs.manage.includes(verb)) return { action: 'manage', machine: what }
  const action = (['run', 'exec', 'submit'] as const).find((each) => verbs[each].includes(verb))
  return action === undefined || what === undefined ? undefined : { action, unit: withDefaultServiceSuffix(what) }
}
