/** The outcomes of backups and transfers as the errors of `FleetOps`. */
import type { FleetBackup } from '@cluster/fleet-api'
import { FleetOpsError, type FleetOpsErrorCode } from '../errors.ts'
import type { BackupOutcome } from './backups.ts'
import { renderBackupOutcome, renderTransferOutcome } from './outcome-text.ts'
import type { TransferOutcome } from './transfer.ts'

/** The last line of an outcome is its remedy. */
export const outcomeError = (code: FleetOpsErrorCode, lines: readonly string[]): FleetOpsError =>
  new FleetOpsError(code, lines.slice(0, -1).join('\n  '), { hint: lines.at(-1) })

/** The snapshot of a backup that has succeeded. @throws FleetOpsError */
export function requireSaved(outcome: BackupOutcome): NonNullable<FleetBackup['latest']> {
  if (outcome.kind === 'saved') return outcome.snapshot
  const code = outcome.kind === 'failed' ? 'fleet-ops/backup-failed' : 'fleet-ops/timeout'
  throw outcomeError(code, renderBackupOutcome(outcome))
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
  throw outcomeError(transferCodes[outcome.kind], renderTransferOutcome(outcome))
}
