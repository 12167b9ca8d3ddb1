/** What a name and a priority mean to the merged log, for `fleetctl logs` and the console. Pure. */
import type { LogStreamQuery } from '@cluster/fleet-api'
import type { ParsedName } from '../units/resolve-names.ts'

/** The names of syslog's priorities, by number. */
export const logPriorities: readonly string[] = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug']

/** The number of a priority that is given by its name or its number. */
export function parseLogPriority(text: string): number | undefined {
  const priority = logPriorities.findIndex((name, number) => name === text || String(number) === text)
  return priority < 0 ? undefined : priority
}

/** The units that a name selects in `streamLogs`. */
export const toLogSubject = ({ kind, name }: ParsedName): Pick<LogStreamQuery, 'unit' | 'application'> =>
  kind === 'application' ? { application: name } : { unit: name }

/** Whether the log of a name may have lines of several units, so that each line must name its own. */
export const hasSeveralUnits = ({ kind, name }: ParsedName): boolean => kind !== 'unit' || name.includes('@.')
