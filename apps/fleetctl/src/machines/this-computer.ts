/** The computer that fleetctl runs on, as far as only some commands need it: programs, folders, questions. */
import { spawn } from 'node:child_process'
import { mkdir, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isatty } from 'node:tty'
import type { RunProgram } from '../context.ts'

export { filesIn } from '../files/local-files.ts'

export const runProgram: RunProgram = ([program, ...args], signal) =>
  new Promise((resolve, reject) => {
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

export const hasTerminal = (): boolean => isatty(0) && isatty(1)

export const readMachineId = async (): Promise<string | undefined> =>
  (await readFile('/etc/machine-id', 'utf8').catch(() => undefined))?.trim()

/** Where the folder cannot be made, ssh says so. */
export const makeFolderFor = async (path: string): Promise<void> =>
  await mkdir(dirname(path), { mode: 0o700 }).catch(() => undefined)

export async function findProcessMachines(folders: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const found = await Promise.all(
    folders.map(async (folder) => {
      const id = (await readFile(join(folder, 'machine-id'), 'utf8').catch(() => '')).trim()
      return id === '' ? [] : [[id, folder] as const]
    }),
  )
  return new Map(found.flat())
}
