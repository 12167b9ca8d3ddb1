/** A child inherits the `OOMScoreAdjust=` of fleetd's unit, which must protect fleetd and not the programs of users. */
import { readFileSync, writeFileSync } from 'node:fs'
import { tryOrUndefined } from '@cluster/prelude'

/** Takes a negative adjustment from a process that has just started. Raising the score needs no privilege. */
export function dropOomProtection(pid: number | undefined, proc = '/proc'): void {
  const path = `${proc}/${pid}/oom_score_adj`
  tryOrUndefined(() => Number(readFileSync(path, 'utf8')) < 0 && writeFileSync(path, '0'))
}
