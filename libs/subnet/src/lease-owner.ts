/**
 * The machine that owns a lease. A store that authenticates machines records it in the field `MachineID` of the value,
 * which flannel ignores like every unknown field.
 */
import { isJsonObject } from '@cluster/go-text'
import { parseJson } from './json-text.ts'
import { encodeLeaseAttributes, type LeaseAttributes } from './lease.ts'

/** The ID of the machine that owns a lease with this value; `undefined` if the value names none. */
export function readLeaseOwner(value: string): string | undefined {
  const lease = parseJson(value)
  if (!isJsonObject(lease)) return undefined
  const { MachineID: owner } = lease
  return typeof owner === 'string' ? owner : undefined
}

/** Encodes the value of a lease that belongs to this machine. */
export const encodeOwnedLease = (attributes: LeaseAttributes, machine: string): string =>
  `${encodeLeaseAttributes(attributes).slice(0, -1)},"MachineID":${JSON.stringify(machine)}}`
