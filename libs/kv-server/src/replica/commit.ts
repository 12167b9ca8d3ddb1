/** Writes of the server itself (users, roles, members): sends one command and waits for its result. */
import type { StoreCommand, StoreCommandResult } from '@cluster/kv-store/v2'
import type { ProposalFailure } from '@cluster/replica/parts'
import { KvServerError } from '../errors.ts'
import type { Replica } from './replica.ts'

/** An internal write (users, roles, members) was not committed in time; it may still be applied. */
export class NotCommittedError extends KvServerError {
  readonly failure: ProposalFailure

  constructor(what: string, failure: ProposalFailure) {
    super('kv-server/not-committed', `${what} was not committed: ${failure}`, {
      hint: 'look whether it was made, and try again when the store takes writes',
    })
    this.failure = failure
  }
}

/**
 * Resolves with a command's outcome once it is applied on this member. The store may have advanced further by then.
 *
 * @throws NotCommittedError
 */
export function proposeAndWait(replica: Replica, command: StoreCommand): Promise<StoreCommandResult> {
  return new Promise((resolve, reject) => {
    replica.propose(command, (settled) => {
      if (settled.kind === 'applied') return resolve(settled.outcome)
      reject(new NotCommittedError(`a ${command.kind}`, settled.failure))
    })
  })
}
