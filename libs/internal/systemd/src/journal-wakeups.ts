/**
 * Makes `journalctl --follow` see new entries sooner. journald writes an entry at once, but tells readers by inotify only
 * after 250 ms, which no setting changes. journalctl looks for entries after any event in its directories, so setting the
 * times of one wakes it (docs/decisions/052-streams.md).
 */
import { utimes } from 'node:fs'

/** It is in memory, and journalctl watches it also if the journal is on a disk. */
const runtimeJournalDirectory = '/run/log/journal'
const wakeEveryMs = 50

let followerCount = 0
let timer: NodeJS.Timeout | undefined

/** One timer serves all followers, and runs until the last has been disposed of. Without the right, nothing is gained. */
export function wakeJournalFollowers(): Disposable {
  followerCount++
  timer ??= setInterval(
    () => utimes(runtimeJournalDirectory, new Date(), new Date(), () => undefined),
    wakeEveryMs,
  ).unref()
  return {
    [Symbol.dispose]() {
      if (--followerCount > 0) return
      clearInterval(timer)
      timer = undefined
    },
  }
}
