/** The files through which fleetd and the runs of `fleet-data` tell each other about one backup service. */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { errnoOf } from '@cluster/prelude'
import * as v from 'valibot'
import type { DataContext } from './ports.ts'

/** The name of a job in files and transient units: readable, unique and short. */
export function shortNameOf(job: string): string {
  const readable = job.replace(/^fleet-backup-|\.service$/g, '').replace(/[^\w.-]/g, '_')
  return `${readable.slice(0, 100)}-${createHash('sha256').update(job).digest('hex').slice(0, 8)}`
}

const journalDirectory = '/var/lib/fleet/data'

/** @param root as in `Host` */
export function jobFiles(job: string, root = '') {
  const base = `${root}/run/fleet/data/${shortNameOf(job)}`
  return {
    orders: `${base}.orders`,
    result: `${base}.result`,
    /** Exists while a run has no result, and says whether the run wants its pause, or has begun it. It stays if the run is killed. */
    running: `${base}.running`,
    /** What the earlier tasks of a transfer have found out. A boot deletes it. */
    notes: `${base}.notes`,
    /** How far a restore has come. It survives a power cut. */
    journal: `${root}${journalDirectory}/${shortNameOf(job)}.json`,
  }
}

/** The paths of the journals that belong to none of these jobs, and that have no swap to finish. */
export function findAbandonedJournals(transferringJobs: readonly string[], root = ''): readonly string[] {
  const directory = root + journalDirectory
  const used = transferringJobs.map((job) => jobFiles(job, root).journal)
  const paths = existsSync(directory) ? readdirSync(directory).map((name) => `${directory}/${name}`) : []
  const swapping = v.object({ state: v.literal('swapping') })
  return paths.filter((path) => path.endsWith('.json') && !used.includes(path) && !v.is(swapping, readJson(path)))
}

/** The files of a run's own job. */
export const filesOf = ({ job, host }: Pick<DataContext, 'job' | 'host'>) => jobFiles(job, host.root)

/** The parsed content of a file; `undefined` if it does not exist. */
export function readJson(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined
    throw error
  }
}

export function writeJson(path: string, value: unknown, { fsync = false } = {}): void {
  ensureDirectory(dirname(path), 0o700)
  writeFileAtomicSync(path, JSON.stringify(value), { mode: 0o600, fsync })
}
