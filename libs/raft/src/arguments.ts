/** What the arguments of the public functions must be. Messages and batches are checked for their type only. */
import { argumentRules as is } from '@cluster/prelude'

const snapshot = is.having('a snapshot, such as firstSnapshot(ids)', 'index', 'term', 'configuration', 'data')

export const rules = {
  snapshot,
  id: is.string,
  ids: is.arrayOf(is.string),
  data: is.bytes,
  index: is.integer(0),
  message: is.having('one message of sendNow or sendAfterSync', 'type'),
  ready: is.having('the result of ready()', 'number', 'committed'),
  change: { changes: is.arrayOf(is.having('{ kind, member }', 'kind', 'member')) },
  options: {
    id: is.string,
    random: is.having('{ next: Math.random }', 'next'),
    snapshot: is.optional(snapshot),
    hardState: is.optional(is.having('{ term, votedFor, commit }', 'term', 'commit')),
    entries: is.optional(is.arrayOf(is.object)),
    applied: is.optional(is.integer(0)),
  },
}
