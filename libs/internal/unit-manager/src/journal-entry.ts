/** One entry of a unit's log, from journald or from the process supervisor. */
export type JournalEntry = {
  /** Wall time in milliseconds since the Unix epoch, with the journal's microseconds as a fraction. */
  readonly timeMs: number
  /** The logged text, possibly several lines. Invalid UTF-8 becomes U+FFFD. Empty if journalctl omitted it. */
  readonly message: string
  /** The unit that logged, or that systemd logged about. */
  readonly unit: string
  readonly pid?: number | undefined
  /** The syslog priority: 0 emergency … 6 info, 7 debug. */
  readonly priority?: number | undefined
  /** Name of the program that logged, such as `systemd` or `sleep`. */
  readonly program?: string | undefined
  /** The entry is systemd's report that the OOM killer has killed a process of the unit. */
  readonly isOomKill?: boolean | undefined
  /** The invocation ID of the unit when the entry was logged. */
  readonly invocationId?: string | undefined
}

/** Selects the entries of several units in a range of time. Both ends are inclusive, in ms since the Unix epoch. */
export type JournalScan = {
  readonly units: readonly string[]
  /** Only the entries of the run with this invocation ID, and those of systemd about it. Not with `follow`. */
  readonly invocation?: string | undefined
  readonly sinceMs?: number | undefined
  readonly untilMs?: number | undefined
  /** `follow` is oldest first, and then waits for new entries. */
  readonly order: 'oldest-first' | 'newest-first' | 'follow'
}
