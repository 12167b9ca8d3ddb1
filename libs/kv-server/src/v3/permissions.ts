/** Decides whether a user's roles allow a request (docs/rules/etcd-v3.md §9). Pure. */
import type { KeyRange, LeaseId, MvccStore } from '@cluster/kv-store'
import type { V3AuthState, V3Permission } from '../auth/v3-state.ts'
import type { AccessRequest } from './access-request.ts'

/** The keys from the first up to the second; without one, up to the last key. */
type Interval = [first: string, end: string | undefined]

/** The keys that a user may read and write, as sorted intervals that do not touch. */
export type Rights = Readonly<Record<'READ' | 'WRITE', readonly Interval[]>>

const intervalOf = ({ key, rangeEnd }: KeyRange): Interval => [
  key,
  rangeEnd === '\0' ? undefined : rangeEnd || `${key}\0`,
]

export function rightsOf({ users, roles }: V3AuthState, name: string): Rights {
  const granted = (users.get(name)?.roles ?? []).flatMap((role) => roles.get(role) ?? []).sort(byKey)
  const join = (type: keyof Rights): Interval[] => {
    const joined: Interval[] = []
    for (const [first, end] of granted.filter(({ permType }) => permType.includes(type)).map(intervalOf)) {
      const last = joined.at(-1)
      if (last === undefined || (last[1] !== undefined && last[1] < first)) joined.push([first, end])
      else if (last[1] !== undefined && (end === undefined || end > last[1])) last[1] = end
    }
    return joined
  }
  return { READ: join('READ'), WRITE: join('WRITE') }
}

export const byKey = (left: V3Permission, right: V3Permission): number =>
  Number(left.key > right.key) - Number(left.key < right.key)

function covers(intervals: readonly Interval[], range: KeyRange): boolean {
  const [first, end] = intervalOf(range)
  // An empty key is refused later, with an error of its own.
  if (first === '' || (end !== undefined && end <= first)) return true
  return intervals.some(([from, to]) => from <= first && (to === undefined || (end !== undefined && end <= to)))
}

/** Whether a user without the role root may do this. Both branches of a transaction are checked, whichever runs. */
export function permits(
  rights: Rights,
  request: AccessRequest,
  leases: MvccStore['leases'],
  checkedLeases = new Set<LeaseId>(),
): boolean {
  // A lease may have many keys, and a transaction may name it many times. The first failure decides the request.
  const coversLease = (type: keyof Rights, id: LeaseId = 0n): boolean =>
    checkedLeases.has(id) ||
    (checkedLeases.add(id) && [...(leases.get(id)?.keys ?? [])].every((key) => covers(rights[type], { key })))
  switch (request.kind) {
    case 'range':
      return covers(rights.READ, request)
    case 'watch':
      return covers(rights.READ, request.range)
    case 'put':
    case 'delete-range':
      return (
        covers(rights.WRITE, request) &&
        (!request.prevKv || covers(rights.READ, request)) &&
        (request.kind !== 'put' || coversLease('WRITE', request.lease))
      )
    case 'txn':
      return (
        request.compare.every((one) => covers(rights.READ, one)) &&
        [...request.success, ...request.failure].every((one) => permits(rights, one, leases, checkedLeases))
      )
    case 'lease-revoke':
      return coversLease('WRITE', request.id)
    case 'lease-renew':
      return request.ids.every((id) => coversLease('WRITE', id))
    case 'lease-time-to-live':
      return !request.withKeys || coversLease('READ', request.id)
    case 'lease-grant':
      return true
    case 'method':
      return userMethods.includes(request.name)
    case 'compact':
      return covers(rights.WRITE, { key: '\0', rangeEnd: '\0' })
    case 'alarm':
      return false
    default:
      return request satisfies never
  }
}

/** What any user may call. The handlers of most then check the keys. All other methods need the role root. */
const userMethods: readonly Extract<AccessRequest, { kind: 'method' }>['name'][] = [
  'range',
  'put',
  'deleteRange',
  'txn',
  'compact',
  'leaseGrant',
  'leaseRevoke',
  'leaseKeepAlive',
  'leaseTimeToLive',
  'leaseLeases',
  'alarm',
  'authStatus',
  'userGet',
  'roleGet',
]
