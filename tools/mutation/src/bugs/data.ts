/** Mistakes in backups, moves with data and restores. */
import type { PlantedBug } from '../planted-bug.ts'

const decision = 'docs/decisions/043-backups.md'
const script = (name: string) => ['tools/simulate/test/operator.test.ts', `the script ${name}.txt`] as const
const transferTests = 'apps/fleetctl/test/transfers.test.ts'

export const dataBugs: readonly PlantedBug[] = [
  {
    name: 'transfer-without-pause',
    about: 'the agent lets a unit run during the final pass of its move',
    file: 'libs/fleet/src/agent/pauses.ts',
    find: 'if (transfer === undefined || !isPausedOn(transfer, machine)) return []',
    replace: 'if (transfer === undefined || true) return []',
    promise: [decision, 'the old home takes the complete snapshot'],
    test: script('data.move-and-restore'),
  },
  {
    name: 'home-before-install',
    about: 'the home changes before the data is on the new machine',
    file: 'libs/rollout/src/data/plan-backup.ts',
    find: "enter('install', { snapshot, skipped })",
    replace: "enter('switch', { snapshot, skipped })",
    promise: ['ARCHITECTURE.md', 'changes a home before a complete copy is there'],
    test: script('data.move-and-restore'),
  },
  {
    name: 'transfer-without-budget',
    about: 'a move with data stops its unit without a step',
    file: 'libs/rollout/src/data/plan-backup.ts',
    find: 'seen.isAdmitted(transfer) ?',
    replace: 'true ?',
    promise: [decision, 'a step within the budget'],
    test: script('data.transfers-of-instances'),
  },
  {
    name: 'start-before-restore',
    about: 'apply --restore starts a unit before its data is there',
    file: 'libs/fleet/src/api/transfers.ts',
    find: 'keepsStopped: true, isInitial: true',
    replace: 'isInitial: true',
    promise: [decision, 'The units of `apply --restore` stay stopped'],
    test: script('data.move-and-restore'),
  },
  {
    name: 'late-unit-not-restored',
    about: 'a unit of apply --restore starts empty if its update takes five minutes to reach it',
    file: 'libs/rollout/src/data/plan-backup.ts',
    find: "|| (state !== undefined && state !== 'done')",
    replace: '',
    promise: [decision, 'however late the update creates them'],
    test: ['libs/rollout/src/data/plan-backup.test.ts'],
  },
  {
    name: 'restic-message-unmasked',
    about: "restic's message is stored with the password of the repository",
    file: 'libs/fleet/src/agent/data-tasks.ts',
    find: 'mask(failure.text)',
    replace: 'failure.text',
    promise: [decision, "masks the values of `restic.env` in restic's messages"],
    test: script('data.transfers-of-instances'),
  },
  {
    name: 'restic-message-unmasked-on-new-machine',
    about: "restic's message is not masked on a machine that has the secret for another unit",
    file: 'libs/fleet/src/agent/secret-sets.ts',
    find: 'set === also ||',
    replace: '',
    promise: [decision, "masks the values of `restic.env` in restic's messages"],
    test: script('data.transfers-of-instances'),
  },
  {
    name: 'destroy-deletes-backup-password',
    about: 'destroy deletes the only password of the backups unasked',
    file: 'libs/fleet/src/api/application-commands.ts',
    find: "application.state !== 'destroying' && secrets.some(",
    replace: 'false && secrets.some(',
    promise: [decision, '`destroy` needs `--have-backup-password`'],
    test: script('data.move-and-restore'),
  },
  {
    name: 'rename-during-restore',
    about: 'apply removes a unit whose data is half replaced',
    file: 'libs/fleet/src/api/application-commands.ts',
    find: 'isForced ? [] : transferRefusals(',
    replace: 'true ? [] : transferRefusals(',
    promise: [decision, 'refuse to remove or rename a unit'],
    test: [transferTests, 'a unit is not renamed while its data may be half replaced'],
  },
  {
    name: 'successor-not-paused',
    about: 'a unit of another name starts on data that a restore is replacing',
    file: 'libs/fleet/src/agent/pauses.ts',
    find: 'unit.machine === machine && findSharedPlace(unit, set)',
    replace: 'false',
    promise: [decision, 'any other unit with one of its places'],
    test: [transferTests, 'a unit is not renamed while its data may be half replaced'],
  },
]
