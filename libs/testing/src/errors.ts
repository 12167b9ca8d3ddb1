/** The error of this package, and the check of the arguments of its public functions. */

import { type ArgumentRule, ClusterError, createArgumentChecker } from '@cluster/prelude'

/**
 * `testing/invalid-argument`: the message names the argument. `testing/timeout`: a call was still waiting after 30 minutes
 * of virtual time.
 */
export class TestingError extends ClusterError<'testing/invalid-argument' | 'testing/timeout'> {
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
