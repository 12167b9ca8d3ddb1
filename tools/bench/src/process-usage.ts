/** Reads the CPU time and memory of a process from /proc. */
import { readFileSync } from 'node:fs'

export type ProcessUsage = {
  /** User and system time of all threads. */
  readonly cpuSeconds: number
  /** User and system time of the main thread. */
  readonly mainThreadSeconds: number
  readonly rssBytes: number
}

/** USER_HZ, the unit of CPU times in /proc. It is 100 on every architecture that Node supports. */
const ticksPerSecond = 100

export function readProcessUsage(pid: number): ProcessUsage {
  const rss = /^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  return {
    cpuSeconds: cpuSeconds(`/proc/${pid}/stat`),
    mainThreadSeconds: cpuSeconds(`/proc/${pid}/task/${pid}/stat`),
    rssBytes: Number(rss ?? 0) * 1024,
  }
}

function cpuSeconds(file: string): number {
  // The command name, in parentheses, may contain spaces and parentheses, so split only the text after it.
  const text = readFileSync(file, 'utf8')
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond
}
