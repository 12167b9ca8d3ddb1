/**
 * Subnet allocation as a state machine: each step names a store operation, and its result selects the next step. It
 * does no I/O, so the daemon, the test vectors and the simulation run the same code.
 *
 * The steps are: list; adopt or create; list again after a create; then delete this machine's obsolete leases. The
 * second list is needed because overlapping subnets of different lengths have different keys, so both creates can
 * succeed. The machine with the newer lease then gives way.
 */

import { backoffMs, argumentRules as is, type Random } from '@cluster/prelude'
import { match } from 'ts-pattern'
import { type AllocationErrorCode, validate } from './errors.ts'
import type { SubnetCandidate } from './free-subnets.ts'
import { parsedIp4 } from './ip-net.ts'
import { describeSubnet, leaseTtlSeconds, type Subnet } from './lease.ts'
import {
  type AllocationPlan,
  findOlderOverlappingLease,
  isOwnLease,
  type LeaseListing,
  type ListedLease,
  planAllocation,
  type SubnetRequest,
} from './plan-allocation.ts'

/** How an allocation handles conflicts and failures. */
export type AllocationPolicy = {
  /** The maximum number of attempts; absent if the caller enforces a deadline instead. */
  readonly attemptsMax?: number | undefined
  /** Whether to list the leases again after creating one, and give it up if an older lease overlaps it. */
  readonly confirms: boolean
  /** Whether to delete this machine's obsolete leases before it has a new one. */
  readonly deletesFirst: boolean
  /** Whether to list again after a write with an unknown outcome. */
  readonly retriesNoAnswer: boolean
  /** The maximum delay after the first failed attempt. It doubles with each further one, up to `pauseMsMax`. */
  readonly pauseMs: number
  readonly pauseMsMax: number
}

/** The default policy: jittered backoff, no limit on attempts, and confirmation after a create. */
export const defaultAllocationPolicy: AllocationPolicy = {
  confirms: true,
  deletesFirst: false,
  retriesNoAnswer: true,
  pauseMs: 20,
  pauseMsMax: 2_000,
}

/** The policy of flanneld 0.9: ten attempts without a delay. */
export const flannelV09AllocationPolicy: AllocationPolicy = {
  attemptsMax: 10,
  confirms: false,
  deletesFirst: true,
  retriesNoAnswer: false,
  pauseMs: 0,
  pauseMsMax: 0,
}

/** The next operation for the caller to perform, or the final result. */
export type AllocationStep<Listed extends ListedLease = ListedLease> =
  /** Read all leases at one revision. The caller reports the result as `listed`. */
  | { readonly kind: 'list' }
  /** Delete this lease if its key is unchanged since the listing. The caller reports `done` or `conflict`. */
  | { readonly kind: 'delete'; readonly lease: Listed; readonly reason: string }
  /** Write this machine's lease if its key is unchanged since the listing. Without `ttlSeconds` it never expires. */
  | {
      readonly kind: 'adopt'
      readonly lease: Listed
      readonly ttlSeconds?: number | undefined
      readonly reason: string
    }
  /** Write this machine's lease to this key if the key does not exist. The caller reports `done` or `conflict`. */
  | (SubnetCandidate & { readonly kind: 'create'; readonly ttlSeconds: number; readonly reason: string })
  /** Back off for `delayMs` before the next attempt. The caller then reports `done`. */
  | { readonly kind: 'pause'; readonly delayMs: number; readonly reason: string }
  /** Final: this machine has the subnet. */
  | {
      readonly kind: 'acquired'
      readonly how: 'adopted' | 'created'
      readonly key: string
      readonly subnet: Subnet
      /** The lease's TTL; absent for a reservation, which is a lease that never expires. */
      readonly ttlSeconds?: number | undefined
    }
  /** Final: no subnet could be acquired. */
  | { readonly kind: 'failed'; readonly code: AllocationErrorCode; readonly message: string; readonly hint: string }

type Acquired = Extract<AllocationStep, { readonly kind: 'acquired' }>

/** The result of the last step. */
export type AllocationStepResult<Listed extends ListedLease = ListedLease> =
  | { readonly kind: 'listed'; readonly listing: LeaseListing<Listed> }
  | { readonly kind: 'done' }
  /** The compare-and-swap failed, so nothing was written. `isGone`: the key does not exist. */
  | { readonly kind: 'conflict'; readonly isGone?: boolean | undefined }
  /** The outcome of the write is unknown; `text` says why. */
  | { readonly kind: 'no-answer'; readonly text: string }

/** The state of an allocation. The caller performs `step`; the other fields are internal. */
export type AllocationState<Listed extends ListedLease = ListedLease> = {
  readonly step: AllocationStep<Listed>
  readonly applicant: SubnetRequest
  readonly policy: AllocationPolicy
  /** The allocation steps (store operations) that follow if the current `step` succeeds. */
  readonly following: readonly AllocationStep<Listed>[]
  /** Deletions of this machine's obsolete leases, deferred until it has acquired a new lease. */
  readonly obsolete: readonly AllocationStep<Listed>[]
  /** The lease just created. The next listing of leases must confirm that no older lease overlaps it. */
  readonly unconfirmed?: Acquired
  readonly attempts: number
  readonly lost: readonly string[]
}

/**
 * Starts an allocation. The first step is `list`.
 * @throws SubnetError `subnet/invalid-argument`
 */
export function beginAllocation<Listed extends ListedLease>(
  applicant: SubnetRequest,
  policy = defaultAllocationPolicy,
): AllocationState<Listed> {
  validate.members('applicant', applicant, {
    config: is.having('the `config` of parseNetworkConfig', 'network', 'subnetLength'),
    publicIp: parsedIp4,
  })
  return { step: { kind: 'list' }, applicant, policy, following: [], obsolete: [], attempts: 0, lost: [] }
}

const allocationRule = is.having('the result of beginAllocation or continueAllocation', 'step', 'policy')
const answerRules = { kind: is.oneOf(['listed', 'done', 'conflict', 'no-answer']) }

/**
 * Whether the allocation has ended. If so, its `step` is narrowed to `acquired` or `failed`.
 * @throws SubnetError `subnet/invalid-argument`
 */
export function isAllocationFinished<State extends AllocationState>(
  allocation: State,
): allocation is State & { readonly step: { readonly kind: 'acquired' | 'failed' } } {
  validate.argument('allocation', allocation, allocationRule)
  return allocation.step.kind === 'acquired' || allocation.step.kind === 'failed'
}

/**
 * Advances an allocation with the result of its current step. A finished allocation is returned unchanged.
 * @param random picks the subnet and the delays: `{ next: Math.random }`, or a seeded source
 * @throws SubnetError `subnet/invalid-argument`
 */
export function continueAllocation<Listed extends ListedLease>(
  allocation: AllocationState<Listed>,
  answer: AllocationStepResult<Listed>,
  random: Random,
): AllocationState<Listed> {
  if (isAllocationFinished(allocation)) return allocation
  validate.members('answer', answer, answerRules)
  if (answer.kind === 'listed') validate.members('answer.listing', answer.listing, { leases: is.arrayOf(is.object) })
  validate.argument('random', random, is.having('{ next: Math.random }', 'next'))
  const { step, policy, unconfirmed, lost } = allocation
  return match({ step, answer })
    .returnType<AllocationState<Listed>>()
    .with({ answer: { kind: 'no-answer' } }, ({ answer: { text } }) => afterNoAnswer(allocation, text, random))
    .with({ step: { kind: 'list' }, answer: { kind: 'listed' } }, ({ answer: { listing } }) =>
      unconfirmed === undefined
        ? decide(allocation, listing, random)
        : confirm(allocation, unconfirmed, listing, random),
    )
    .with({ step: { kind: 'delete' }, answer: { kind: 'conflict' } }, ({ step: { lease }, answer: { isGone } }) => {
      // A key that is already gone counts as deleted. If deletions come last, a failed one is harmless, so go on.
      if (isGone === true || !policy.deletesFirst) return follow(allocation)
      return again(allocation, `${lease.key} changed before it was deleted`, random)
    })
    .with({ step: { kind: 'delete' } }, () => follow(allocation))
    .with({ step: { kind: 'adopt' }, answer: { kind: 'conflict' } }, ({ step: { lease } }) =>
      again(allocation, `${lease.key} changed before it was adopted`, random),
    )
    .with({ step: { kind: 'adopt' } }, ({ step: { lease, ttlSeconds } }) => ({
      ...allocation,
      step: acquired('adopted', lease, ttlSeconds),
    }))
    .with({ step: { kind: 'create' }, answer: { kind: 'conflict' } }, ({ step: { key } }) =>
      again({ ...allocation, lost: [...lost, key] }, `${key} was taken by another`, random),
    )
    .with({ step: { kind: 'create' } }, ({ step: created }) => {
      const end = acquired('created', created, created.ttlSeconds)
      return policy.confirms ? { ...allocation, step: { kind: 'list' }, unconfirmed: end } : settled(allocation, end)
    })
    .with({ step: { kind: 'pause' } }, () => ({ ...allocation, step: { kind: 'list' } }))
    .otherwise(() => allocation)
}

function decide<Listed extends ListedLease>(
  allocation: AllocationState<Listed>,
  listing: LeaseListing<Listed>,
  random: Random,
): AllocationState<Listed> {
  const plan = planAllocation(allocation.applicant, listing, random, allocation.lost)
  const deletions = plan.deletions.map((deletion) => ({ kind: 'delete', ...deletion }) as const)
  const last = lastStep(plan.outcome)
  if (allocation.policy.deletesFirst) return follow({ ...allocation, following: [...deletions, last] })
  return { ...allocation, step: last, obsolete: deletions }
}

/** Continues an allocation that has acquired its subnet: deletes this machine's obsolete leases, then finishes. */
const settled = <Listed extends ListedLease>(
  allocation: AllocationState<Listed>,
  end: AllocationStep<Listed>,
): AllocationState<Listed> => follow({ ...allocation, following: [...allocation.obsolete, end], obsolete: [] })

function lastStep<Listed extends ListedLease>(outcome: AllocationPlan<Listed>['outcome']): AllocationStep<Listed> {
  switch (outcome.kind) {
    case 'adopt': {
      // A reservation (a lease without a TTL) must not get a TTL when it is rewritten.
      const isReservation = outcome.lease.ttlSeconds === undefined
      return { ...outcome, ...(isReservation ? {} : { ttlSeconds: leaseTtlSeconds }) }
    }
    case 'create':
      return { ...outcome, ttlSeconds: leaseTtlSeconds }
    case 'out-of-subnets':
      return failed('subnet/out-of-subnets', 'out of subnets', `${outcome.reason}: widen the network, or delete leases`)
    case 'taken':
      return failed('subnet/taken', outcome.reason, 'restart without the subnet file to get another one')
    default:
      return outcome satisfies never
  }
}

function failed(code: AllocationErrorCode, message: string, hint: string): AllocationStep<never> {
  return { kind: 'failed', code, message, hint }
}

function acquired(how: Acquired['how'], { key, subnet }: SubnetCandidate, ttlSeconds: number | undefined): Acquired {
  return { kind: 'acquired', how, key, subnet, ttlSeconds }
}

/** Confirms a created lease, unless an older lease of another machine overlaps it. */
function confirm<Listed extends ListedLease>(
  { unconfirmed: _, ...allocation }: AllocationState<Listed>,
  created: Acquired,
  listing: LeaseListing<Listed>,
  random: Random,
): AllocationState<Listed> {
  const { applicant } = allocation
  const own = listing.leases.find((lease) => lease.key === created.key && isOwnLease(applicant, lease))
  if (own === undefined) return again(allocation, `${created.key} was gone before it was confirmed`, random)
  const rival = findOlderOverlappingLease(applicant, listing, own)
  if (rival === undefined) return settled(allocation, created)
  const reason = `${describeSubnet(created.subnet)} overlaps ${describeSubnet(rival.subnet)} of another machine, giving way`
  const lost = [...allocation.lost, created.key]
  const afterwards = again({ ...allocation, lost }, reason, random)
  return { ...afterwards, step: { kind: 'delete', lease: own, reason }, following: [afterwards.step] }
}

function afterNoAnswer<Listed extends ListedLease>(
  { unconfirmed: _, ...allocation }: AllocationState<Listed>,
  text: string,
  random: Random,
): AllocationState<Listed> {
  if (allocation.policy.retriesNoAnswer) return again(allocation, text, random)
  return { ...allocation, step: failed('subnet/no-answer', text, 'check that the store runs and can be reached') }
}

/** Retries the allocation from its first step, listing the leases, after an exponential backoff with full jitter. */
function again<Listed extends ListedLease>(
  allocation: AllocationState<Listed>,
  reason: string,
  random: Random,
): AllocationState<Listed> {
  const { policy } = allocation
  const attempts = allocation.attempts + 1
  const next = { ...allocation, attempts, following: [], obsolete: [] }
  if (policy.attemptsMax !== undefined && attempts >= policy.attemptsMax) {
    const text = 'Max retries reached trying to acquire a subnet'
    return { ...next, step: failed('subnet/max-retries', text, `${reason}: try again later`) }
  }
  const longestMs = backoffMs({ initialMs: policy.pauseMs, maxMs: policy.pauseMsMax }, attempts - 1)
  if (longestMs === 0) return { ...next, step: { kind: 'list' } }
  return { ...next, step: { kind: 'pause', delayMs: Math.floor(random.next() * longestMs), reason } }
}

function follow<Listed extends ListedLease>(allocation: AllocationState<Listed>): AllocationState<Listed> {
  const [step, ...following] = allocation.following
  return { ...allocation, step: step ?? { kind: 'list' }, following }
}
