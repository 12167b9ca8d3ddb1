/**
 * Host access that only some commands need. It is loaded on demand, because Node modules such as `child_process` add
 * milliseconds to the start.
 */

import { mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { defaultConfigFile } from '@cluster/fleet-api'
import { parseFleetConf } from '@cluster/machine-setup'
import { tryOrUndefined } from '@cluster/prelude'
import type { RunProgram } from '../context.ts'

export { createFileReader } from '@cluster/fleet-ops/internal/node'

export const runProgram: RunProgram = async ([program, ...args], signal) => {
  const { spawn } = await import('node:child_process')
  return await new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const child = spawn(program, args, { stdio: 'inherit' })
    const stop = (): void => void child.kill('SIGINT')
    signal.addEventListener('abort', stop)
    child.on('error', (error) => ('code' in error && error.code === 'ENOENT' ? resolve(undefined) : reject(error)))
    child.on('close', (code) => {
      signal.removeEventListener('abort', stop)
      if (signal.aborted) reject(signal.reason)
      else resolve(code ?? 1)
    })
  })
}

export async function hasTerminal(): Promise<boolean> {
  const { isatty } = await import('node:tty')
  return isatty(0) && isatty(1)
}

/** This machine's ID in the cluster. A machine that has replaced another has that one's ID in its fleet.conf. */
export const readOwnMachineId = (): string | undefined =>
  parseFleetConf(tryOrUndefined(() => readFileSync(defaultConfigFile, 'utf8')) ?? '')('machine_id') ||
  readMachineId('/etc')

const readMachineId = (folder: string): string | undefined =>
  tryOrUndefined(() => readFileSync(join(folder, 'machine-id'), 'utf8').trim())

/** Creates the parent directory of `path`. Errors are ignored; ssh reports them when it needs the directory. */
export const createParentDirectory = (path: string): void =>
  tryOrUndefined(() => mkdirSync(dirname(path), { mode: 0o700 }))

/** Maps machine IDs to local process supervisors' state directories. Skips those without a readable `machine-id`. */
export function mapSupervisorDirsByMachine(folders: readonly string[]): ReadonlyMap<string, string> {
  const entries = folders.map((folder) => [readMachineId(folder) ?? '', folder] as const)
  return new Map(entries.filter(([id]) => id !== ''))
}
