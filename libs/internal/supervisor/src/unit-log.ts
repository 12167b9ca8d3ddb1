/** The log of one unit: the output of its processes, and messages of the supervisor. */

import type { Logger } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'
import { type JournalWriter, openJournalWriter, supervisorLogIdentifier } from './process-journal.ts'

export type UnitLog = ReturnType<typeof createUnitLog>

type LineFields = Pick<JournalEntry, 'priority' | 'program' | 'pid'>

/** @param invocationId returns the unit's current invocation ID, which is added to each entry */
export function createUnitLog(directory: string, unit: string, invocationId: () => string | undefined, log: Logger) {
  let journal: JournalWriter | undefined
  const write = (message: string, fields: LineFields): void => {
    try {
      journal ??= openJournalWriter(directory, unit)
      journal.write({ timeMs: Date.now(), message, unit, invocationId: invocationId(), ...fields })
    } catch (error) {
      log.warn('log of a unit cannot be written', { unit, error })
    }
  }
  return {
    write,
    /** Logs a message of the supervisor about the unit, with a syslog priority. */
    say: (message: string, priority: number): void =>
      write(`${unit}: ${message}`, { pid: process.pid, priority, program: supervisorLogIdentifier }),
    close(): void {
      journal?.close()
      journal = undefined
    },
  }
}
