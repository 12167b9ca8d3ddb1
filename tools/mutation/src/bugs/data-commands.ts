/** Bugs against what docs/backups.md promises of the commands. */
import type { PlantedBug } from '../planted-bug.ts'

export const dataCommandBugs: readonly PlantedBug[] = [
  {
    name: 'first-backup-skipped',
    about: 'apply makes no first backup, so a wrong password shows only on the day of a restore',
    promise: ['docs/backups.md', 'backs up each set that has never had a good backup'],
    file: 'libs/fleet-ops/src/data/run-backup.ts',
    find: 'if (backup.latest === undefined) outcomes',
    replace: 'if (backup.latest !== undefined) outcomes',
    test: ['apps/fleetctl/test/data.test.ts', 'a first backup that fails makes apply fail'],
  },
  {
    name: 'running-backup-counts',
    about: 'data backup takes a run that began before it for its own',
    promise: ['docs/backups.md', 'If one is running, it makes another after it'],
    file: 'libs/fleet-ops/src/data/run-backup.ts',
    find: 'if (run === undefined && isRunning) run = { machine, lastEndMs }',
    replace: '',
    test: ['apps/fleetctl/test/data.test.ts', 'does not take a run that began before it'],
  },
  {
    name: 'restore-of-unseen-snapshot',
    about: 'a restore takes a snapshot that was made during the question',
    promise: ['docs/backups.md', 'shows the age of the last good snapshot'],
    file: 'apps/fleetctl/src/shared/transfers.ts',
    find: 'snapshot: transfer?.snapshot?.id ?? snapshot })',
    replace: 'snapshot })',
    test: ['apps/fleetctl/test/data.test.ts', 'takes the snapshot that it has shown'],
  },
  {
    name: 'transfer-done-unready',
    about: 'a move with data succeeds although its unit crashes',
    promise: ['docs/backups.md', 'exits with 0 only when the units are ready'],
    file: 'libs/fleet-ops/src/data/transfer.ts',
    find: 'launched.has(health.name) && !isHealthyStatus(health)',
    replace: 'launched.has(health.name) && false',
    test: ['apps/fleetctl/test/data.test.ts', 'fails if the unit does not get ready'],
  },
  {
    name: 'transfer-times-out',
    about: 'a move with data gives up after the default timeout of a move',
    promise: ['docs/backups.md', 'The command has no time limit'],
    file: 'apps/fleetctl/src/commands/move.ts',
    find: 'given.timeout ? timeoutMsOf(flags) : undefined',
    replace: 'timeoutMsOf(flags)',
    test: ['apps/fleetctl/test/data.test.ts', 'has no default timeout'],
  },
  {
    name: 'backup-password-removed',
    about: 'secret remove deletes the password of the backups unasked',
    promise: ['docs/backups.md', 'refuse to delete it without `--have-backup-password`'],
    file: 'libs/fleet/src/api/secret-commands.ts',
    find: 'input.secret === backupSecretName && !input.hasBackupPassword',
    replace: 'input.secret === backupSecretName && false',
    test: ['apps/fleetctl/test/data.test.ts', 'no command deletes the password'],
  },
]
