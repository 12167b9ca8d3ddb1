/** Runs host programs in a lab's network namespace, each in its own cgroup, so that they end with the lab. */
import { spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { type CgroupHost, createGroup, groupFolders } from './cgroups.ts'
import type { LabNames } from './names.ts'

export type HostProgram = {
  /** The name of its cgroup below the lab's. */
  readonly part: string
  readonly command: readonly string[]
  readonly folder: string
  /** Receives the program's stdout and stderr. */
  readonly logFile: string
}

/** Starts the program detached, so that it outlives this process. */
export function startHostProgram(
  host: CgroupHost,
  names: LabNames,
  { part, command, folder, logFile }: HostProgram,
): void {
  const group = `${names.cgroup}/${part}`
  createGroup(host, group)
  const log = openSync(logFile, 'a')
  const script = `while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs" || exit 1; shift; done; shift; exec "$@"`
  const words = [...groupFolders(host, group), '--', 'nsenter', `--net=${names.networkFile}`, ...command]
  const child = spawn('/bin/sh', ['-c', script, part, ...words], {
    cwd: folder,
    detached: true,
    stdio: ['ignore', log, log],
    env: { PATH: process.env['PATH'] ?? '/usr/bin' },
  })
  child.on('error', () => undefined)
  child.unref()
  closeSync(log)
}
