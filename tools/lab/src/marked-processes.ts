/**
 * Finds the processes of a demonstration in /proc, by an environment variable that they inherit, so reparenting does
 * not hide them. A unit supervisor has a clean environment, and is recognized by its folder argument. Any other process
 * that clears its environment is not found.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { LabError } from './errors.ts'

/** An environment variable that marks processes. Its value is the folder of their cluster or machine. */
export type EnvMarker = readonly [name: string, value: string]

/** The PIDs of the running processes that have the mark, except this process. */
export function markedProcesses([name, value]: EnvMarker): readonly number[] {
  const wanted = `${name}=${value}`
  return otherProcesses().filter((pid) => wordsOf(pid, 'environ').includes(wanted) || supervises(pid, value))
}

/** The command lines of the running processes whose real user is one of these. */
export const commandLinesOf = (uids: readonly number[]): readonly (readonly string[])[] =>
  otherProcesses()
    .filter((pid) => uids.includes(Number(/^Uid:\t(\d+)/m.exec(wordsOf(pid, 'status').join(''))?.[1])))
    .map((pid) => wordsOf(pid, 'cmdline'))

const otherProcesses = (): readonly number[] =>
  readdirSync('/proc')
    .filter((entry) => /^\d+$/.test(entry) && Number(entry) !== process.pid)
    .map(Number)

/** Whether the process is a unit supervisor for a folder below `folder`: `node …/fleetd-supervisor.cjs FOLDER`. */
function supervises(pid: number, folder: string): boolean {
  const [, program = '', place = ''] = wordsOf(pid, 'cmdline')
  return program.endsWith('/fleetd-supervisor.cjs') && place.startsWith(`${folder}/`)
}

/**
 * Sends SIGKILL to every process with the mark, to simulate a power cut. Repeats until none is left, because a process
 * may fork meanwhile.
 *
 * @throws LabError `lab/timeout` when some are still there after 10 s
 */
export async function killMarked(mark: EnvMarker, timeoutMs = 10_000): Promise<void> {
  const startMs = performance.now()
  for (;;) {
    const left = markedProcesses(mark)
    if (left.length === 0) return
    if (performance.now() - startMs > timeoutMs) {
      throw new LabError('lab/timeout', `processes ${left.join(', ')} do not stop`, {
        hint: 'they may wait for a disk that does not answer; stop them by hand later',
      })
    }
    for (const pid of left) kill(pid)
    await delay(10)
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    // ESRCH: the process has exited already.
    if (!(error instanceof Error && 'code' in error && error.code === 'ESRCH')) throw error
  }
}

/** Reads a NUL-separated file in /proc. Finds nothing for an exited process, a zombie, or another user's process. */
function wordsOf(pid: number, file: 'environ' | 'cmdline' | 'status'): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0')
  } catch {
    return []
  }
}
