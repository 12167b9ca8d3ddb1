/**
 * The promises that the product still breaks, by promise and cause. The simulator counts these failures, and stops at
 * any other. Each has a script in test/known-failures, which must keep failing: whoever fixes the cause has to delete
 * its row. A test refuses new rows.
 */
export const knownFailures: Readonly<Record<string, string>> = {
  'data/renamed-unit': 'a home belongs to the name of a unit, so a renamed plain unit starts without its data',
  'data/two-units-one-directory': 'nothing compares the data of two units, so both run on one directory',
}
