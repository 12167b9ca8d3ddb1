/** The error of this package, and the check of the arguments of its public functions. */

import { type ArgumentRule, ClusterError, createArgumentChecker } from '@cluster/prelude'

type TestingErrorCode =
  /** An argument of a simulated cluster, store or clock is missing, unknown or invalid; the message names it. */
  | 'testing/invalid-argument'
  /** A call was still waiting after 30 minutes of virtual time. */
  | 'testing/timeout'

/** A wrong argument, or a call that does not end in virtual time. */
export class TestingError extends ClusterError<TestingErrorCode> {
  override readonly name = 'TestingError'

  /** `instanceof` goes by the name, because each entry of the built package has its own copy of this class. */
  static override [Symbol.hasInstance](value: unknown): value is TestingError {
    return value instanceof Error && value.name === 'TestingError'
  }
}

export const checkArgument = createArgumentChecker((message) => new TestingError('testing/invalid-argument', message))

export const booleanRule: ArgumentRule = { expected: 'true or false', test: (value) => typeof value === 'boolean' }

export const timeRule: ArgumentRule = {
  expected: 'a number of milliseconds',
  test: (value) => typeof value === 'number' && !Number.isNaN(value),
}
