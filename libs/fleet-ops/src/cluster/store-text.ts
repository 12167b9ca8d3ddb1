/** The sentences about the store and its members. */
import type { FleetStoreMember, FleetStoreMembership } from '@cluster/fleet-api/browser'
import type { Remedy } from '../health/remedy.ts'
import { pluralize } from '../text.ts'

/** How messages and commands name a member: by its peer URL. */
export const storeMemberAddress = ({ id, peerUrls }: FleetStoreMember): string => peerUrls[0] ?? id

/** A member's state: `leads`, `follows, 3 changes behind`, `does not answer`. */
export function describeStoreMember({ name, votes, leads, behind, stall }: FleetStoreMember): string {
  if (behind === undefined) return name === '' ? 'has not started' : 'does not answer'
  if (stall !== undefined) return stall === 'log' ? 'cannot write its log' : 'reaches no leader'
  if (leads) return 'leads'
  const distance = behind > 0 ? `, ${pluralize(behind, 'change')} behind` : ''
  return `${votes ? 'follows' : 'gets the data'}${distance}`
}

/** How many failures the store tolerates, and then how to improve that. */
export function describeFaultTolerance({ isExternal, mayFail, members }: FleetStoreMembership): [string, ...Remedy[]] {
  if (mayFail < 0)
    return [
      `The store takes no changes until ${pluralize(-mayFail, 'more member')} can be reached`,
      { text: 'If they are permanently lost, on a member that is left', command: 'fleetctl cluster recover' },
    ]
  const voters = members.filter(({ votes }) => votes).length
  const advice = members.flatMap((member): readonly Remedy[] => {
    if (member.behind !== undefined) return []
    const place = storeMemberAddress(member)
    if (isExternal) return [{ text: `Start the member at ${place}, or remove it with etcdctl or kvctl.` }]
    if (member.name === '') return [{ text: `${place} joins as soon as its fleetd runs.` }]
    return [{ text: `If ${place} does not come back`, command: `fleetctl store remove ${place}` }]
  })
  const tolerated = mayFail === 0 ? 'no member failure' : pluralize(mayFail, 'member failure')
  if (mayFail === 0 && voters < 3 && advice.length === 0) {
    const text = `With ${3 - voters} more, it tolerates one`
    advice.push(isExternal ? { text: `${text}.` } : { text, command: 'fleetctl store add MACHINE' })
  }
  return [`The store tolerates ${tolerated}`, ...advice]
}
