/** What a machine without systemd serves on streams: the logs of its units, what their processes use, and sessions. */

import { cpus, freemem, totalmem } from 'node:os'
import { allowManyListeners, createChannel } from '@cluster/prelude'
import type { JournalEntry, JournalScan, MachineUsage, UnitManager, UnitSessionRequest } from '@cluster/unit-manager'
import { readTextOrEmpty } from './best-effort.ts'
import { readProcessJournal } from './process-journal.ts'
import { openProcessSession } from './process-session.ts'
import { listProcesses, selectUnitProcesses } from './service/process-table.ts'

/** The stream ports of fleetd for the supervisor with this state directory. */
export const createProcessStreamPorts = (directory: string, units: Pick<UnitManager, 'list' | 'changes'>) => ({
  scanLog: (scan: JournalScan, signal: AbortSignal) =>
    scan.order === 'follow' ? followJournals(directory, scan, signal) : scanJournals(directory, scan, signal),
  resolveTag: async () => ({ kind: 'no-systemd' }) as const,
  readUsage: () => readUsage(units),
  openSession: (request: UnitSessionRequest, signal: AbortSignal) =>
    openProcessSession(directory, units, request, signal),
})

const batchLength = 200

/** A unit's log has at most 2 MiB, so the logs are merged in memory. */
async function* scanJournals(directory: string, scan: JournalScan, signal: AbortSignal) {
  const { units, invocation: invocationId, order, sinceMs, untilMs = Number.POSITIVE_INFINITY } = scan
  const entries: JournalEntry[] = []
  for (const unit of units)
    for await (const entry of readProcessJournal({ directory, unit, invocationId, sinceMs, signal }))
      if (entry.timeMs <= untilMs) entries.push(entry)
  entries.sort((one, other) => one.timeMs - other.timeMs)
  if (order === 'newest-first') entries.reverse()
  for (let at = 0; at < entries.length; at += batchLength) yield entries.slice(at, at + batchLength)
}

async function* followJournals(directory: string, scan: JournalScan, given: AbortSignal) {
  const { units, invocation: invocationId, sinceMs } = scan
  const ended = new AbortController()
  const { signal } = ended
  allowManyListeners(signal)
  if (given.aborted) return
  given.addEventListener('abort', () => ended.abort(), { signal })
  const batches = createChannel<readonly JournalEntry[]>()
  const following = Promise.all(
    units.map(async (unit) => {
      for await (const entry of readProcessJournal({ directory, unit, invocationId, sinceMs, signal, follow: true }))
        await batches.send([entry])
    }),
  )
  following.then(batches.close, batches.close)
  try {
    yield* batches
    await following
  } finally {
    ended.abort()
    batches.close()
  }
}

/** The unit of the times in /proc, on every architecture that Node.js supports. */
const ticksPerSecond = 100

/** There are no control groups, so a service counts the processes of its main process's session, and their children. */
async function readUsage(manager: Pick<UnitManager, 'list'>): Promise<MachineUsage> {
  const services = [...(await manager.list())].filter(
    ([name, { loadState }]) => name.endsWith('.service') && loadState === 'loaded',
  )
  const processes = listProcesses()
  const units = services.map(([name, { mainPid, restarts = 0 }]) => {
    // The main process of `Type=forking` need not lead its session, and the leader may have ended.
    const leaders = processes
      .filter(({ pid }) => pid === mainPid)
      .map(({ session }) => processes.find(({ pid }) => pid === session) ?? { pid: session, startTicks: 0 })
    const own = selectUnitProcesses(processes, { leaders, invocationId: undefined })
    const counters = own.length > 0 && {
      cpuSeconds: own.reduce((sum, { cpuTicks = 0 }) => sum + cpuTicks, 0) / ticksPerSecond,
      memoryBytes: own.reduce((sum, { pid }) => sum + readResidentBytes(pid), 0),
    }
    return { name, ...counters, restarts, wasOutOfMemory: false }
  })
  const busyMs = cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0)
  return { cpuSeconds: busyMs / 1000, memoryBytes: totalmem() - freemem(), units }
}

const readResidentBytes = (pid: number): number =>
  1024 * Number(/^VmRSS:\s*(\d+) kB/m.exec(readTextOrEmpty(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0)
