import { describeError, isClusterError, type Logger } from '@cluster/prelude'

/**
 * Returns a function that runs one pass of a loop. A failed pass gives undefined, and is logged once for each reason.
 * Outages of the store are not logged, because the machine's heartbeat does that.
 */
export function createFailureLog(log: Logger, message: string) {
  let lastReason = ''
  return async <Value>(pass: () => Promise<Value>): Promise<Value | undefined> => {
    try {
      const value = await pass()
      lastReason = ''
      return value
    } catch (error) {
      const reason = describeError(error).join(': ')
      const isStoreError = isClusterError(error) && error.code.startsWith('kv/')
      if (!isStoreError && reason !== lastReason) log.warn(message, { reason })
      lastReason = reason
      return undefined
    }
  }
}
