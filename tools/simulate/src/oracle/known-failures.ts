/**
 * The promises that the product still breaks, by promise and cause. The simulator counts these failures, and stops at
 * any other. There are none, and a test refuses new rows.
 */
export const knownFailures: Readonly<Record<string, string>> = {}
