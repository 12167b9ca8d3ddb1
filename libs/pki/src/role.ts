/**
 * The role that an authority confirms in a certificate, as a URI beside the names: `cluster:agent:MACHINE`. Requests cannot ask for
 * it; only the profile gives it. Certificates of other tools have no such URI, whatever their subject says.
 */
import type { AlternativeName } from './alternative-names.ts'
import type { Certificate } from './certificate.ts'

const roles = ['member', 'agent', 'operator'] as const

export type Role = (typeof roles)[number]

/** A `member` may keep the store. An `agent` only runs units. */
export type MachineRole = Exclude<Role, 'operator'>

export const isMachineRole = (role: Role | undefined): role is MachineRole => role === 'member' || role === 'agent'

export const isRole = (name: string): name is Role => roles.some((role) => role === name)

export const roleName = (role: Role, holder: string): AlternativeName => ({
  kind: 'uri',
  value: `cluster:${role}:${encodeURIComponent(holder)}`,
})

/** Whether a name claims a role. */
export const claimsRole = ({ kind, value }: AlternativeName): boolean => kind === 'uri' && /^cluster:/i.test(value)

/** The role in a certificate and who has it. Check the certificate before you believe it. */
export function roleOf({ extensions }: Certificate): { readonly role: Role; readonly holder: string } | undefined {
  const [claim, ...others] = extensions.subjectAltName.filter(claimsRole)
  const [, role = '', holder = ''] = /^cluster:([a-z]+):([\w.%~!*'()-]+)$/.exec(claim?.value ?? '') ?? []
  // Two roles in one certificate: nothing of ours issues that.
  if (others.length > 0 || !isRole(role)) return undefined
  try {
    return { role, holder: decodeURIComponent(holder) }
  } catch {
    return undefined
  }
}
