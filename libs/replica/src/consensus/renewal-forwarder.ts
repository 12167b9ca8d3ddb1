/** Gets this member's batch of renewals to the leader, and its answer to the apply thread. There is one batch at a time. */
import type { MemberId } from '@cluster/raft'
import type { ConsensusThreadDeps } from './context.ts'
import type { Renewal, RenewalRequest, RenewalResponse } from './lease-messages.ts'

export type RenewalForwarderOptions = {
  /** Identifies this process. */
  readonly origin: number
  /** A request or its answer may be lost, so the request is repeated after this long. */
  readonly retryMs: number
  readonly request: (leader: MemberId, request: RenewalRequest) => void
}

type Batch = {
  readonly renewals: readonly Renewal[]
  sent?: { readonly term: number; readonly atMs: number }
  response?: RenewalResponse | undefined
}

export class RenewalForwarder {
  readonly #context: ConsensusThreadDeps
  readonly #options: RenewalForwarderOptions
  #batch: Batch | undefined
  #number = 0

  constructor(context: ConsensusThreadDeps, options: RenewalForwarderOptions) {
    this.#context = context
    this.#options = options
  }

  /** The time until the request is due to be sent. */
  get msUntilDue(): number {
    const { raft, monotonicMs } = this.#context
    const batch = this.#batch
    if (batch === undefined || raft.role.leader === undefined) return Number.POSITIVE_INFINITY
    // An answer may name an expiry that its leader has not committed, and that a later leader never will.
    if (batch.response !== undefined) return batch.response.term < raft.role.term ? 0 : Number.POSITIVE_INFINITY
    if (batch.sent?.term !== raft.role.term) return 0
    return Math.max(0, batch.sent.atMs + this.#options.retryMs - monotonicMs())
  }

  add(renewals: readonly Renewal[]): void {
    this.#batch = { renewals }
    this.#number += 1
  }

  /** Sends the request if it is due. */
  flush(): void {
    const { raft, monotonicMs } = this.#context
    const { origin, request } = this.#options
    const { leader, term } = raft.role
    const batch = this.#batch
    if (batch === undefined || leader === undefined || this.msUntilDue > 0) return
    batch.sent = { term, atMs: monotonicMs() }
    batch.response = undefined
    request(leader, { origin, number: this.#number, term, renewals: batch.renewals })
  }

  onResponse(response: RenewalResponse): void {
    if (this.#batch !== undefined && response.origin === this.#options.origin && response.number === this.#number)
      this.#batch.response ??= response
  }

  /** Answers the apply thread, once that has been sent the entries that the answer depends on. */
  settle(appliedIndex: number): void {
    const response = this.#batch?.response
    if (response === undefined || appliedIndex < response.index) return
    this.#batch = undefined
    this.#context.notify({ type: 'leases-renewed', remainingMs: response.remainingMs })
  }
}
