/** Adapters that only some commands need, and that load on demand: child processes and DNS. */

import { spawn } from 'node:child_process'
import { resolveSrv } from 'node:dns/promises'
import { once } from 'node:events'
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { err, ok, type Result } from '@cluster/prelude'
import type { SpawnResult } from './command.ts'
import { errnoText, errnoTexts } from './file-errors.ts'

/**
 * Spawns a program with our environment plus `added`. It inherits stdout and stderr and may outlive this process.
 *
 * @returns on failure, etcdctl's message: tools/vectors/sets/etcdctl-v2/exec-watch.json
 */
export async function startProgram(argv: readonly string[], added: Record<string, string>): Promise<SpawnResult> {
  const [name = '', ...args] = argv
  const file = lookUp(name)
  if (!file.ok) return { kind: 'failed', reason: `exec: ${JSON.stringify(name)}: ${file.error}` }
  const cannot = (why: string): SpawnResult => ({ kind: 'failed', reason: `fork/exec ${file.value}: ${why}` })
  if ([...args, ...Object.values(added)].some((text) => text.includes('\0'))) return cannot('invalid argument')
  const env = { ...process.env, ...added }
  const child = spawn(file.value, args, { argv0: name, stdio: ['ignore', 'inherit', 'inherit'], env })
  try {
    await once(child, 'spawn')
    child.unref()
    return { kind: 'started' }
  } catch (error) {
    return cannot(errnoText(error))
  }
}

/** Finds an executable in PATH, as Go's exec.LookPath does. */
function lookUp(name: string): Result<string, string> {
  if (name.includes('/')) {
    const why = whyNotRunnable(name)
    return why === undefined ? ok(name) : err(why)
  }
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  const file = folders.map((folder) => join(folder, name)).find((path) => whyNotRunnable(path) === undefined)
  return file === undefined || name === '' ? err('executable file not found in $PATH') : ok(file)
}

function whyNotRunnable(path: string): string | undefined {
  try {
    if (statSync(path).isDirectory()) return 'is a directory'
    accessSync(path, constants.X_OK)
    return undefined
  } catch (error) {
    const errno = error instanceof Error && 'code' in error ? String(error.code) : ''
    return errno === 'EACCES' ? 'permission denied' : `stat ${path}: ${errnoTexts[errno] ?? errno}`
  }
}

/** Resolves a DNS SRV name to hosts and ports, ordered by priority and then weight. Empty if there is no answer. */
export async function resolveSrvRecords(name: string): Promise<readonly { host: string; port: number }[]> {
  const records = await resolveSrv(name).catch(() => [])
  return records
    .sort((left, right) => left.priority - right.priority || right.weight - left.weight)
    .map((record) => ({ host: record.name.replace(/\.$/, ''), port: record.port }))
}
