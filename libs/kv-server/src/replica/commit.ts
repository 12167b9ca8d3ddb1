/** Writes of the server itself (users, roles, members): sends one command and waits for its result. */

import type { StoreCommand, StoreCommandResult } from '@cluster/kv-store'
import type { ProposalCancellation, ProposalFailure } from '@cluster/replica/internal'
import { KvServerError } from '../errors.ts'
import type { ProposalResult, Replica } from './replica.ts'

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
export function proposeAndWait(
  replica: Replica,
  command: StoreCommand,
  caller?: ProposalCancellation,
): Promise<StoreCommandResult> {
  return new Promise((resolve, reject) => {
    const settle = (settled: ProposalResult): void =>
      settled.kind === 'applied'
        ? resolve(settled.outcome)
        : reject(new NotCommittedError(`a ${command.kind}`, settled.failure))
    replica.propose(command, settle, caller)
  })
}
