/** Bugs against the promises of `fleet-data`, which runs restic on the machines. */
import type { PlantedBug } from '../planted-bug.ts'

const source = 'libs/internal/backup/src'
const [readme, tests] = ['libs/internal/backup/README.md', `${source}/backup.test.ts`]

export const resticBugs: readonly PlantedBug[] = [
  {
    name: 'restore-overwrites-earlier-copy',
    about: 'a second restore uses the name of the first copy again',
    file: `${source}/swap.ts`,
    find: 'inspect(aside) !== undefined; count++',
    replace: 'count < 1; count++',
    promise: [readme, 'never overwrites or deletes data'],
    test: [tests, 'loses no file, wherever the power fails'],
  },
  {
    name: 'swap-repeats-a-rename',
    about: 'after a power cut, the restored data is set aside like the old data',
    file: `${source}/swap.ts`,
    find: " || (kind === 'set-aside' && occupant !== undefined)",
    replace: '',
    promise: [readme, 'continues after a power cut'],
    test: [tests, 'loses no file, wherever the power fails'],
  },
  {
    name: 'bind-volume-saved-empty',
    about: 'the mount point of a bind volume is saved, which is empty during the pause',
    file: `${source}/storage.ts`,
    find: 'if (device === undefined) return',
    replace: "if (device === undefined || type === 'none') return",
    promise: [readme, 'the device of a bind volume'],
    test: [tests, 'a volume with the options'],
  },
  {
    name: 'backup-interrupts-replay',
    about: 'a backup stops a database that has not passed its health check yet',
    file: `${source}/pause.ts`,
    find: '[...busy, ...unready]',
    replace: 'busy',
    promise: [readme, 'waits for running jobs and for units that are starting'],
    test: [tests, 'unready, it waits for'],
  },
  {
    name: 'backup-interrupts-long-replay',
    about: 'a backup stops a database whose replay has outlasted ReadyTimeoutSec=',
    file: 'libs/internal/fleet/src/agent/data-tasks.ts',
    find: "?? 'passing') !== 'passing'",
    replace: "?? 'passing') === 'starting'",
    promise: ['docs/databases.md', 'no backup stops it'],
    test: ['libs/internal/fleet/src/agent/data-tasks.test.ts', 'a backup must not stop'],
  },
  {
    name: 'backup-displaces-the-same-day',
    about: 'a backup of damaged data makes restic forget the good one of the same day',
    file: `${source}/snapshots.ts`,
    find: ' && Date.parse(each.time) < nowMs - dayMs',
    replace: '',
    promise: [readme, 'every snapshot of the last 24 hours'],
    test: [tests, 'keeps the last day'],
  },
  {
    name: 'stale-snapshot-is-newest',
    about: 'apply --restore takes the snapshot of a former home that is cut off',
    file: `${source}/snapshots.ts`,
    find: 'isStale(each, found)',
    replace: 'isStale(each, [])',
    promise: ['docs/backups.md', 'a restore takes them only by their ID'],
    test: [tests, 'come last once a later home has made one'],
  },
]
