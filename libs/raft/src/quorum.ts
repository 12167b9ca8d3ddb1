/** Majority calculations. A joint configuration needs a majority in both halves; an empty half always agrees. */

export type VoteResult = 'won' | 'lost' | 'pending'

/**
 * The highest index that a majority has reached. Sorts `indexes` in place, because it runs for every acknowledgement.
 *
 * @param indexes one per voter; 0 for a voter that has not responded
 * @returns `Infinity` for no voters, so that a joint quorum is the minimum of its halves
 * @see Raft dissertation §3.6.2
 */
export function majorityIndex(indexes: number[]): number {
  // Insertion sort: there are only three to seven voters.
  for (let at = 1; at < indexes.length; at += 1) {
    const index = indexes[at] ?? 0
    let before = at - 1
    while (before >= 0 && (indexes[before] ?? 0) < index) {
      indexes[before + 1] = indexes[before] ?? 0
      before -= 1
    }
    indexes[before + 1] = index
  }
  return indexes[indexes.length >> 1] ?? Number.POSITIVE_INFINITY
}

/**
 * Tallies an election.
 *
 * @param votes one per voter; undefined for a voter that has not responded
 */
export function majorityVote(votes: readonly (boolean | undefined)[]): VoteResult {
  const needed = votes.length === 0 ? 0 : (votes.length >> 1) + 1
  if (votes.filter((vote) => vote === true).length >= needed) return 'won'
  return votes.filter((vote) => vote !== false).length < needed ? 'lost' : 'pending'
}

/** The outcome where both halves of a joint configuration must agree. */
export function jointVote(one: VoteResult, other: VoteResult): VoteResult {
  if (one === 'lost' || other === 'lost') return 'lost'
  return one === 'won' ? other : 'pending'
}
