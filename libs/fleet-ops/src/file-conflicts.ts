/** The warning of `apply` and `status` about submitted files that a writable mount does not have. */
import type { AgentUnitReport } from '@cluster/fleet-api'
import { shellQuoted } from './text.ts'

type Instance = Pick<AgentUnitReport, 'fileConflicts'> & {
  readonly unit: string
  readonly machine?: string | undefined
}

const conflictsMax = 8

export const warnOfFileConflicts = (instances: readonly Instance[]): readonly string[] =>
  instances
    .flatMap(({ unit, machine, fileConflicts = [] }) =>
      fileConflicts.map(({ path, checksum, record }) => [
        checksum === 'directory'
          ? `Warning: ${path} of ${unit} is a directory with content on ${machine}, and stays in place of the submitted file`
          : `Warning: ${path} of ${unit} was changed on ${machine}, and stays in place of the submitted version`,
        `  to ${checksum === 'directory' ? 'set it aside' : 'replace it'}, run this on that machine, and restart the unit: echo ${shellQuoted(checksum)} >> ${shellQuoted(record)}`,
      ]),
    )
    .slice(0, conflictsMax)
    .flat()
