/**
 * A member's current problems. Each is logged when it begins and when it ends, and is shown in the status in between.
 */
import type { Logger } from '@cluster/prelude'

/** Problem texts by topic. A text is a short title, a colon, and the details. */
export type Findings = Readonly<Record<string, string>>

/** A problem ends when it has not been reported for this long. */
const lastsSeconds = 4
/** The limit of log lines for one problem whose details keep changing. */
const linesMax = 4

export class Problems {
  readonly #log: Logger
  readonly #open = new Map<string, { readonly text: string; readonly logged: Set<string>; secondsLeft: number }>()

  constructor(log: Logger) {
    this.#log = log
  }

  get texts(): readonly string[] {
    return [...this.#open.values()].map(({ text }) => text)
  }

  note(findings: Findings): void {
    for (const [topic, text] of Object.entries(findings)) {
      const logged = this.#open.get(topic)?.logged ?? new Set()
      this.#open.set(topic, { text, logged, secondsLeft: lastsSeconds })
      if (logged.has(text) || logged.size >= linesMax) continue
      logged.add(text)
      this.#log.warn(text)
    }
  }

  passSecond(): void {
    for (const [topic, problem] of this.#open) {
      problem.secondsLeft -= 1
      if (problem.secondsLeft > 0) continue
      this.#open.delete(topic)
      this.#log.info('a problem is over', { problem: problem.text.replace(/: .*/, '') })
    }
  }
}

export const slowDisk: Findings = { disk: 'slow disk: flushes of the log take more than 0.1 s' }
export const flood: Findings = { flood: 'too many writes wait: new ones are refused until those are committed' }
export const noTime: Findings = {
  time: "this member waits for the cluster's time: the others answer too slowly, or not at all",
}

/** @param aheadMs the wall clock minus the cluster time */
export function clockFindings(aheadMs: number): Findings {
  const minutes = Math.round(Math.abs(aheadMs) / 60_000)
  if (minutes === 0) return {}
  const how = `${minutes} min ${aheadMs > 0 ? 'ahead of' : 'behind'}`
  return { clock: `the clock of this machine is ${how} the cluster's time: TTLs run as before; check the clocks` }
}
