/** What a transfer will do, and how a backup or a transfer has ended, in words. Machines are named by their full ID. Pure. */
import { describeUnitStatus, type FleetBackup } from '@cluster/fleet-api'
import { isBackupUnit } from '@cluster/rollout'
import { replacedMachineId } from '@cluster/scheduler/internal'
import { shellQuoted } from '../text.ts'
import {
  type BackupEvent,
  type BackupFailure,
  type BackupOutcome,
  backupCommand,
  type DataTransfer,
  dataMissingFrom,
  describeSnapshot,
  formatBytes,
  restoreCommand,
  restoreRetryText,
  shortSnapshotId,
  snapshotToRetry,
  verifyCommand,
  withDataCommand,
} from './backups.ts'
import type { VerificationOutcome } from './run-verification.ts'
import type { TransferOutcome } from './transfer.ts'

/** One sentence, then details and the next command. */
type Lines = readonly [string, ...string[]]

const present = (...lines: readonly (string | false | undefined)[]): readonly string[] =>
  lines.filter((line) => typeof line === 'string')

const retryLines = (failure: BackupFailure | undefined, command: string, text = 'to try again'): readonly string[] =>
  present(failure?.hint, `${text}: ${command}`)

const migrationLines = (transfer: DataTransfer | undefined): readonly string[] =>
  (transfer?.migrations ?? []).map(
    (unit) =>
      `${unit} does not run again by itself; if it has changed the data since that snapshot, run it after the restore: fleetctl start ${shellQuoted(unit)}`,
  )

/** The warning before data is started away from a silent home. `answer` is what its address has given. */
export const silentHomeText = (home: string | undefined, answer: DataTransfer['homeAnswer']): string | undefined =>
  answer &&
  {
    none: `${home} sends no heartbeats, and its address gives no answer; make sure that it is powered off, or it may go on taking writes that are then lost`,
    machine: `${home} sends no heartbeats, but is still on; make sure that it is powered off, or it may go on taking writes that are then lost`,
    unit: `${home} sends no heartbeats, but the unit still runs there; power ${home} off, or the unit goes on taking writes that are then lost`,
  }[answer]

/**
 * What a transfer will do.
 * @param backup the reply of a dry run of `startTransfer`
 * @param wanted the ID of a snapshot that the operator has named
 */
export function describeTransferPlan(backup: FleetBackup, wanted?: string): Lines {
  const { unit, data, excluded, latest, transfer } = backup
  const { kind, from, to, snapshot, sinceMs: nowMs = 0 } = transfer ?? {}
  const companions = backup.units.filter((each) => each !== unit && !isBackupUnit(each))
  const withIt = companions.length > 0 && `with it: ${companions.join(', ')}`
  const tied = (transfer?.tiedApplications ?? []).map(
    (name) =>
      `the unit may have to wait for the application ${name}, which must run on the same machine, but has its data on another machine`,
  )
  if (kind === 'move') {
    const size = latest?.bytes === undefined ? '' : ` (${formatBytes(latest.bytes)} at the last backup)`
    return [
      `${unit} moves from ${from} to ${to}, with ${data.join(', ')}`,
      ...present(
        withIt,
        `the unit keeps running during a first backup, and is then down while the last changes are saved and all data is restored${size}`,
        excluded.length > 0 && `not moved, because the backup leaves it out: ${excluded.join(', ')}`,
        `the data on ${from} stays there, as a copy that no unit uses`,
        ...tied,
      ),
    ]
  }
  const unknown = wanted === undefined ? 'the newest snapshot in the repository' : `snapshot ${wanted}`
  // A cluster restore marks a home as replaced although its machine is up.
  const isOwnSuccessor = from === replacedMachineId(to ?? '') && transfer?.homeAnswer === 'none'
  const isElsewhere = from !== undefined && from !== to && !isOwnSuccessor
  const missing = dataMissingFrom(snapshot, backup)
  return [
    `${unit} gets ${snapshot ? describeSnapshot(snapshot, nowMs) : `${unknown} (its age is not known)`} on ${to}`,
    ...present(
      withIt,
      'the unit will not have any data that was written after that snapshot',
      `replaces ${data.filter((name) => !missing.includes(name)).join(', ')} on ${to}; data that is there now is set aside, not deleted`,
      missing.length > 0 &&
        `${isElsewhere ? 'starts without' : 'leaves alone'} what that snapshot lacks: ${missing.join(', ')}`,
      excluded.length > 0 &&
        `${isElsewhere ? 'starts without' : 'leaves alone'} what the backup leaves out: ${excluded.join(', ')}`,
      isElsewhere && `the data on ${from} is left behind; the unit will not go back to it`,
      !isOwnSuccessor && silentHomeText(from, transfer?.homeAnswer),
      ...migrationLines(transfer),
      ...tied,
    ),
  ]
}

export function renderBackupOutcome(outcome: BackupOutcome): Lines {
  const { unit } = outcome
  switch (outcome.kind) {
    case 'saved': {
      const { snapshot, excluded } = outcome
      const size = snapshot.bytes === undefined ? '' : ` (${formatBytes(snapshot.bytes)})`
      const heading = `${unit} is backed up: snapshot ${shortSnapshotId(snapshot)}${size}`
      return [heading, ...present(excluded.length > 0 && `left out: ${excluded.join(', ')}`)]
    }
    case 'failed': {
      const { failure, snapshot } = outcome
      const result = snapshot ? `is saved as snapshot ${shortSnapshotId(snapshot)}, but` : 'has failed:'
      return [`the backup of ${unit} ${result} ${failure.text}`, ...retryLines(failure, backupCommand(unit))]
    }
    case 'timeout':
      return [`the backup of ${unit} has not finished in time; it continues`, 'see: fleetctl data list']
  }
}

export function renderVerificationOutcome(outcome: VerificationOutcome): Lines {
  const { unit } = outcome
  switch (outcome.kind) {
    case 'verified':
      return [
        `the backup of ${unit} is verified`,
        `${outcome.machine} has checked the repository, and restored ${describeSnapshot(outcome.snapshot, outcome.atMs)} as a trial`,
      ]
    case 'failed': {
      const { failure, machine } = outcome
      const heading = `the verification of ${unit} has failed${machine === undefined ? '' : ` on ${machine}`}`
      return [`${heading}: ${failure.text}`, ...retryLines(failure, verifyCommand(unit))]
    }
    case 'no-machine':
      return [
        `the backup of ${unit} cannot be verified: no other machine that is up and not cordoned may run the unit`,
        'the backup is verified as soon as such a machine is available; see: fleetctl list-machines',
      ]
    case 'timeout':
      return [`the verification of ${unit} has not finished in time; it continues`, 'see: fleetctl data list']
  }
}

/** Why a transfer has failed, where its units are now, and what to do. */
export function renderFailedTransfer(unit: string, transfer: DataTransfer): Lines {
  const { kind, from, to, failure, keepsStopped } = transfer
  const isMachineAtFault = failure?.kind === 'machine-lost' || failure?.kind === 'no-longer-fits'
  const machine = isMachineAtFault || to === from ? undefined : to
  const retry =
    kind === 'move' && !keepsStopped
      ? retryLines(failure, withDataCommand(unit, machine))
      : retryLines(failure, restoreCommand(unit, machine, snapshotToRetry(transfer)), restoreRetryText(transfer))
  return [
    `the ${kind} of ${unit} has failed: ${failure?.text}`,
    keepsStopped
      ? 'the unit has no complete data, and stays stopped'
      : `the unit stays on ${from}, with the data that it had`,
    ...retry,
  ]
}

export function renderTransferOutcome(outcome: TransferOutcome): Lines {
  const { unit, copies } = outcome.backup
  const { kind, from, to, snapshot, skipped = [], stripped = [], sinceMs: nowMs } = outcome.transfer
  const arrived =
    kind === 'move'
      ? `${unit} has moved to ${to} with its data`
      : `${unit} is restored on ${to}${snapshot ? ` from ${describeSnapshot(snapshot, nowMs)}` : ''}`
  const notes = present(
    skipped.length > 0 && `not in the snapshot: ${skipped.join(', ')}`,
    stripped.length > 0 && `not restored, because a forged snapshot could misuse them: ${stripped.join(', ')}`,
    ...migrationLines(outcome.transfer),
    copies.length > 0 && 'earlier copies of the data are kept; see: fleetctl data list',
  )
  switch (outcome.kind) {
    case 'done':
      return [
        arrived,
        ...present(!outcome.isLaunched && 'the unit was not running, and has not been started'),
        ...notes,
      ]
    case 'not-ready':
      return [
        `${arrived}, but is not ready`,
        ...outcome.units.map((each) => `${each.name}: ${describeUnitStatus(each)}`),
        ...present(
          kind === 'move' &&
            `the unit stays on the new machine, because its data may have changed there; to move it back: ${withDataCommand(unit, from)}`,
        ),
        ...notes,
        `see: fleetctl status ${shellQuoted(outcome.units[0]?.name ?? unit)}`,
      ]
    case 'failed':
      return renderFailedTransfer(unit, outcome.transfer)
    case 'withdrawn':
      return [`another client has replaced the ${kind} of ${unit}, or removed the unit`, 'see: fleetctl data list']
    case 'timeout':
      return [`the ${kind} of ${unit} has not finished in time; it continues`, 'see: fleetctl data list']
  }
}

export const backupProgressText = ({ unit, isEarlierRun }: BackupEvent): string =>
  isEarlierRun ? `waiting for the running backup of ${unit} to end` : `backing up ${unit}`
