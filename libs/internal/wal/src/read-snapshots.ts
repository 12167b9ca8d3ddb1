/** Lists and verifies the snapshot files of a data directory. Changes nothing. */
import { join } from 'node:path'
import { type Disk, withFile } from './disk.ts'
import { parseSnapshotName } from './layout.ts'
import type { SnapshotPosition } from './payload.ts'
import { type SnapshotVerification, verifySnapshotFile } from './snapshot-file.ts'

export type CheckedSnapshotFile = {
  readonly path: string
  /** The index and term in the file's name. */
  readonly at: SnapshotPosition
  readonly sizeBytes: number
  readonly verdict: SnapshotVerification
}

/** Verifies all snapshots, newest first. A missing directory counts as empty. */
export const listSnapshotFiles = (disk: Disk, folder: string): readonly CheckedSnapshotFile[] =>
  namedFiles(disk, folder).map((file) => ({ ...file, verdict: verifyNamed(disk, file.path, file.at) }))

/** Verifies snapshots from the newest down to the first valid one. Older ones are skipped, to keep startup fast. */
export function findNewestSnapshot(disk: Disk, folder: string): readonly CheckedSnapshotFile[] {
  const findings: CheckedSnapshotFile[] = []
  for (const file of namedFiles(disk, folder)) {
    const verdict = verifyNamed(disk, file.path, file.at)
    findings.push({ ...file, verdict })
    if (verdict.kind === 'whole') break
  }
  return findings
}

function namedFiles(disk: Disk, folder: string): readonly Omit<CheckedSnapshotFile, 'verdict'>[] {
  if (disk.stat(folder) === undefined) return []
  const files = disk.list(folder).flatMap((name) => {
    const at = parseSnapshotName(name)
    const path = join(folder, name)
    return at === undefined ? [] : [{ path, at, sizeBytes: disk.stat(path)?.sizeBytes ?? 0 }]
  })
  return files.sort((one, other) => other.at.index - one.at.index || other.at.term - one.at.term)
}

function verifyNamed(disk: Disk, path: string, at: SnapshotPosition): SnapshotVerification {
  const verdict = withFile(disk, path, 'read', verifySnapshotFile)
  const fits = verdict.kind !== 'whole' || (verdict.at.index === at.index && verdict.at.term === at.term)
  return fits ? verdict : { kind: 'damaged', offset: 8, what: 'it is of another index or term than its name says' }
}
