/** The outcomes of backups and transfers as the errors of `FleetOps`. */
import type { FleetBackup } from '@cluster/fleet-api'
import { type ErrorDetails, FleetOpsError, type FleetOpsErrorCode, unitFailureDetails } from '../errors.ts'
import type { BackupOutcome } from './backups.ts'
import { renderBackupOutcome, renderTransferOutcome, renderVerificationOutcome } from './outcome-text.ts'
import type { VerificationOutcome } from './run-verification.ts'
import type { TransferOutcome } from './transfer.ts'

/** The last line of an outcome is its remedy. */
export const outcomeError = (code: FleetOpsErrorCode, lines: readonly string[], details: ErrorDetails): FleetOpsError =>
  new FleetOpsError(code, lines.slice(0, -1).join('\n  '), { ...details, hint: lines.at(-1) })

/** The snapshot of a backup that has succeeded. @throws FleetOpsError */
export function requireSaved(outcome: BackupOutcome, details?: ErrorDetails): NonNullable<FleetBackup['latest']> {
  if (outcome.kind === 'saved') return outcome.snapshot
  const code = outcome.kind === 'failed' ? 'fleet-ops/backup-failed' : 'fleet-ops/timeout'
  const reason = outcome.kind === 'failed' ? outcome.failure : undefined
  throw outcomeError(code, renderBackupOutcome(outcome), { ...details, unit: outcome.unit, reason })
}

/** The snapshot of a verification that has succeeded. @throws FleetOpsError */
export function requireVerified(outcome: VerificationOutcome): NonNullable<FleetBackup['latest']> {
  if (outcome.kind === 'verified') return outcome.snapshot
  const code = outcome.kind === 'timeout' ? 'fleet-ops/timeout' : 'fleet-ops/verification-failed'
  const reason = outcome.kind === 'failed' ? outcome.failure : undefined
  throw outcomeError(code, renderVerificationOutcome(outcome), { unit: outcome.unit, reason })
}

const transferCodes = {
  failed: 'fleet-ops/transfer-failed',
  'not-ready': 'fleet-ops/start-failed',
  withdrawn: 'fleet-ops/withdrawn',
  timeout: 'fleet-ops/timeout',
} as const

/** The set after a transfer that has succeeded. @throws FleetOpsError */
export function requireArrived(outcome: TransferOutcome): FleetBackup {
  if (outcome.kind === 'done') return outcome.backup
  const [unready] = outcome.kind === 'not-ready' ? outcome.units : []
  const details = unready
    ? unitFailureDetails(unready.name, unready.machineId, unready.reason)
    : { unit: outcome.backup.unit, reason: outcome.transfer.failure }
  throw outcomeError(transferCodes[outcome.kind], renderTransferOutcome(outcome), details)
}
