/**
 * A store is healthy if every member answers, votes and reports no problem, and if it either has one
 * member or survives the loss of one. Pure.
 */

import { canAcknowledge } from '@cluster/fleet-api/internal'
import type { StoreFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { storeProblem } from './problem-text.ts'

/** One problem for each member that is not a healthy voter, and for each problem that a member reports. */
export function storeMemberProblems({ store }: StoreFacts): readonly ClusterProblem[] {
  if (store === undefined) return []
  const { members } = store
  const silent = new Set(members.filter(({ behind }) => behind === undefined).map(({ id }) => id))
  // Every live member complains about an unreachable one. These complaints become the reasons of one problem.
  const complaints = members.flatMap(({ peerProblems = [] }) => peerProblems).filter(({ about }) => silent.has(about))
  return members.flatMap((member): readonly ClusterProblem[] => {
    const { id, name, votes, stall, problems = [] } = member
    const subject = { about: id, name, url: member.peerUrls[0] ?? id }
    if (silent.has(id) && name === '' && !store.isExternal)
      return [storeProblem({ code: 'member-not-started', ...subject })]
    if (silent.has(id)) {
      const reports = [...new Set(complaints.filter(({ about }) => about === id).map(({ text }) => text))]
      return [storeProblem({ code: 'member-silent', ...subject, reports })]
    }
    const own = problems.filter((text) => !complaints.some((complaint) => complaint.text === text))
    return [
      ...(votes ? [] : [storeProblem({ code: 'member-learner', ...subject })]),
      ...(stall === undefined ? [] : [storeProblem({ code: 'member-stalled', ...subject, stall })]),
      ...own.map((detail) => storeProblem({ code: 'member-report', ...subject, detail })),
    ]
  })
}

/** Why the store of the machine that answers is down. Only that machine knows the reason and the remedy. */
export function localStoreProblems({ store }: StoreFacts): readonly ClusterProblem[] {
  if (store?.localProblem === undefined) return []
  return [storeProblem({ code: 'local-store-down', detail: store.localProblem })]
}

/** A store without a quorum, or one that the next failure of a member would stop. */
export function storeToleranceProblems({ store }: StoreFacts): readonly ClusterProblem[] {
  if (store === undefined) return []
  const { mayFail, members } = store
  const voters = members.filter(({ votes }) => votes)
  if (mayFail > 0 || (mayFail === 0 && voters.length === 1)) return []
  const counts = { working: voters.filter(canAcknowledge).length, voters: voters.length }
  const isStalled = voters.some(({ stall }) => stall !== undefined)
  return [storeProblem({ code: mayFail < 0 ? 'no-quorum' : 'no-tolerance', ...counts, isStalled })]
}
