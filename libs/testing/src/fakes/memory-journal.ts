/** A journal in memory, behind the port by which fleetd reads logs. */

import type { FleetOptions } from '@cluster/fleet'
import { createChannel } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'

type StreamPorts = NonNullable<FleetOptions['streamPorts']>

const isOfRun = ({ invocationId }: JournalEntry, wanted = invocationId): boolean => invocationId === wanted

/** The journal of one machine. `followers` has an entry for each open `journalctl --follow`. */
export function createMemoryJournal() {
  const entries: JournalEntry[] = []
  const followers = new Set<(entry: JournalEntry) => void>()
  const scanLog: StreamPorts['scanLog'] = async function* (scan, signal) {
    const { units, invocation, order, sinceMs = 0, untilMs = Infinity } = scan
    const isSelected = (entry: JournalEntry) =>
      units.includes(entry.unit) && isOfRun(entry, invocation) && entry.timeMs >= sinceMs && entry.timeMs <= untilMs
    const past = order === 'newest-first' ? entries.toReversed() : [...entries]
    const news = createChannel<JournalEntry>()
    if (order === 'follow') followers.add(news.send)
    else news.close()
    signal.addEventListener('abort', news.close)
    try {
      for (let at = 0; at < past.length; at += 100) yield past.slice(at, at + 100).filter(isSelected)
      for await (const entry of news) yield [entry].filter(isSelected)
    } finally {
      followers.delete(news.send)
    }
  }
  const write = (entry: JournalEntry): void => {
    entries.push(entry)
    for (const follower of followers) follower(entry)
  }
  return { scanLog, write, followers }
}

/** A journal that has these lines of each unit when it is read. A follower gets no later ones. */
export const scanFixedLog =
  (linesOf: (unit: string) => readonly Omit<JournalEntry, 'unit'>[]): StreamPorts['scanLog'] =>
  (scan, signal) => {
    const journal = createMemoryJournal()
    for (const unit of scan.units)
      for (const line of linesOf(unit)) journal.write({ invocationId: scan.invocation, ...line, unit })
    return journal.scanLog(scan, signal)
  }
