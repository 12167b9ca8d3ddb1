/** Verifies a backup now: asks the leader for it, and waits for the result. */
import type { FleetBackup } from '@cluster/fleet-api'
import { conflictReason, type OpsContext } from '../context.ts'
import { poll } from '../wait/poll.ts'
import { type BackupFailure, findBackup } from './backups.ts'

/** The progress of `runVerification`, before each pause. */
export type VerificationEvent = {
  readonly kind: 'verifying'
  readonly unit: string
  readonly verification: NonNullable<FleetBackup['verification']>
}

/** How `runVerification` has ended. `no-machine`: only the home may run the unit. After a timeout, it goes on. */
export type VerificationOutcome = { readonly unit: string } & (
  | ({ readonly kind: 'verified' } & NonNullable<FleetBackup['verified']>)
  | { readonly kind: 'failed'; readonly failure: BackupFailure; readonly machine?: string | undefined }
  | { readonly kind: 'no-machine' | 'timeout' }
)

/** A verification outlasts the election of a leader, and so does its watch. */
const outageMsMax = 120_000

/**
 * Has another machine check the repository of a set and restore its newest snapshot. One that began before the call does
 * not count.
 * @throws FleetApiError
 */
export async function* runVerification(
  context: OpsContext,
  { unit, job }: Pick<FleetBackup, 'unit' | 'job'>,
  { timeoutMs }: { readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<VerificationEvent, VerificationOutcome> {
  const { fleet, signal } = context
  const failed = (text: string): VerificationOutcome => ({ kind: 'failed', unit, failure: { kind: 'failed', text } })
  const asked = await fleet.startVerification(unit, signal).catch(conflictReason)
  if (typeof asked === 'string') return failed(asked === 'no-such-unit' ? 'it no longer exists' : asked)
  const askedId = Number(asked.verification?.id)
  let outcome: VerificationOutcome | undefined
  yield* poll<VerificationEvent>(context, {
    async *attempt() {
      const { verification, verified } = findBackup(await fleet.listHomes(signal), job) ?? {
        verification: 'gone' as const,
      }
      if (verification === 'gone') outcome = failed('it no longer has Backup=')
      // The member that answers may not have seen the request yet.
      else if (verification !== undefined && Number(verification.id) >= askedId) {
        const { state, failure, machine } = verification
        if (state === 'done' && verified !== undefined) outcome = { kind: 'verified', unit, ...verified }
        else if (state === 'failed' && failure !== undefined) outcome = { kind: 'failed', unit, failure, machine }
        else if (state === 'no-machine') outcome = { kind: state, unit }
        else yield { kind: 'verifying', unit, verification }
      }
      return outcome !== undefined
    },
    outageMsMax,
    timeoutMs,
  })
  return outcome ?? { kind: 'timeout', unit }
}
