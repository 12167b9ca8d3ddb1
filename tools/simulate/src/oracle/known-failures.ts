/**
 * The promises that the product still breaks, by promise and cause. The simulator counts these failures, and stops at
 * any other. Each has a script in test/known-failures, which must keep failing: whoever fixes the cause has to delete
 * its row. A test refuses new rows.
 */
export const knownFailures: Readonly<Record<string, string>> = {
  'data/renamed-unit': 'a home belongs to the name of a unit, so a renamed plain unit starts without its data',
  'data/two-units-one-directory': 'nothing compares the data of two units, so both run on one directory',
  'work/job-moved': 'a drain, a reboot, a move or a label moves a running job like a server',
  'work/job-deadline': '`ReadyTimeoutSec=` applies to a running oneshot',
  'work/job-updated': 'an update or a rollback does not let a running oneshot end',
  'versions/long-work': '`ReadyTimeoutSec=` fails a migration or the replay of a log',
}
