/** Adapters that only some commands need, and that load on demand: child processes and DNS. */
import { spawn } from 'node:child_process'
import { resolveSrv } from 'node:dns/promises'
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { SpawnResult } from './command.ts'
import { errnoTexts } from './file-failure.ts'

/**
 * Spawns a program with our environment plus `added`. It inherits stdout and stderr and may outlive this process.
 *
 * @returns on failure, etcdctl's message: tools/vectors/sets/etcdctl-v2/exec-watch.json
 */
export function startProgram(argv: readonly string[], added: Readonly<Record<string, string>>): Promise<SpawnResult> {
  const [name = '', ...args] = argv
  const found = lookUp(name)
  if (found.kind === 'missing')
    return Promise.resolve({ kind: 'failed', reason: `exec: ${JSON.stringify(name)}: ${found.why}` })
  const cannot = (why: string): SpawnResult => ({ kind: 'failed', reason: `fork/exec ${found.file}: ${why}` })
  if ([...args, ...Object.values(added)].some((text) => text.includes('\0'))) {
    return Promise.resolve(cannot('invalid argument'))
  }
  return new Promise((resolve) => {
    const child = spawn(found.file, args, {
      argv0: name,
      stdio: ['ignore', 'inherit', 'inherit'],
      env: { ...process.env, ...added },
    })
    child.on('error', (error) => {
      const errno = 'code' in error ? String(error.code) : ''
      resolve(cannot(errnoTexts[errno] ?? error.message))
    })
    child.on('spawn', () => {
      child.unref()
      resolve({ kind: 'started' })
    })
  })
}

type Found = { readonly kind: 'found'; readonly file: string } | { readonly kind: 'missing'; readonly why: string }

function lookUp(name: string): Found {
  if (name.includes('/')) {
    const why = whyNotRunnable(name)
    return why === undefined ? { kind: 'found', file: name } : { kind: 'missing', why }
  }
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  const file = folders.map((folder) => join(folder, name)).find((path) => whyNotRunnable(path) === undefined)
  if (file === undefined || name === '') return { kind: 'missing', why: 'executable file not found in $PATH' }
  return { kind: 'found', file }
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
export async function resolveService(name: string): Promise<readonly { host: string; port: number }[]> {
  const records = await resolveSrv(name).catch(() => [])
  return records
    .sort((left, right) => left.priority - right.priority || right.weight - left.weight)
    .map((record) => ({ host: record.name.replace(/\.$/, ''), port: record.port }))
}
