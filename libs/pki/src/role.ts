/**
 * The role in a certificate: a URI in subjectAltName, such as `cluster:agent:MACHINE`. Only a profile adds it, and a
 * request cannot ask for it. Certificates from other tools therefore have no role, whatever their subject is.
 */
import { tryOrUndefined } from '@cluster/prelude'
import type { AlternativeName } from './alternative-names.ts'
import type { Certificate } from './certificate.ts'

const roles = ['member', 'agent', 'operator'] as const

/** The role in a cluster that a certificate grants: a member of the store, an agent, or a person. */
export type CertificateRole = (typeof roles)[number]

/** The role in a machine's certificate: a `member` may join the store's Raft cluster; an `agent` only runs units. */
export type MachineRole = Exclude<CertificateRole, 'operator'>

export const isMachineRole = (role: CertificateRole | undefined): role is MachineRole =>
  role === 'member' || role === 'agent'

export const isCertificateRole = (name: string): name is CertificateRole => roles.some((role) => role === name)

export const roleUri = (role: CertificateRole, holder: string): AlternativeName => ({
  kind: 'uri',
  value: `cluster:${role}:${encodeURIComponent(holder)}`,
})

/** Whether an alternative name is a role URI. */
const isRoleUri = ({ kind, value }: AlternativeName): boolean => kind === 'uri' && /^cluster:/i.test(value)

/** The role in a certificate, and the machine ID or user that holds it. Validate the certificate first. */
export function readCertificateRole(
  certificate: Certificate,
): { readonly role: CertificateRole; readonly holder: string } | undefined {
  const [claim, ...others] = certificate.extensions.subjectAltName.filter(isRoleUri)
  const [, role = '', holder = ''] = /^cluster:([a-z]+):([\w.%~!*'()-]+)$/.exec(claim?.value ?? '') ?? []
  // This library never issues two roles in one certificate, so such a certificate gets none.
  if (others.length > 0 || !isCertificateRole(role)) return undefined
  return tryOrUndefined(() => ({ role, holder: decodeURIComponent(holder) }))
}

/** The roles of an application have a URI of their own, so that none of them is ever taken for a role in a cluster. */
const applicationRolePrefix = 'urn:cluster:role:'

export const applicationRoleUri = (role: string): AlternativeName => ({
  kind: 'uri',
  value: `${applicationRolePrefix}${encodeURIComponent(role)}`,
})

/** The role that the option `role` has put into a certificate. A certificate with two of them has none. */
export function readApplicationRole({ extensions }: Certificate): string | undefined {
  const [claim, ...others] = extensions.subjectAltName.filter(
    ({ kind, value }) => kind === 'uri' && value.startsWith(applicationRolePrefix),
  )
  if (claim === undefined || others.length > 0) return undefined
  return tryOrUndefined(() => decodeURIComponent(claim.value.slice(applicationRolePrefix.length)))
}
