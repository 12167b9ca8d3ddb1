/** Tracks a member's health problems. Each is logged when it begins and ends, and is in the status meanwhile. */
import type { Logger } from '@cluster/prelude'

/** Problem texts by topic. A text is a short title, a colon, and the details. */
export type ProblemsByTopic = Readonly<Record<string, string>>

/** A problem that is about another member, such as one that is not reached. `about` is that member's ID. */
export type PeerProblem = { readonly about: string; readonly text: string }

/**
 * Why a member that runs has acknowledged no entries for seconds. `log`: a write to its log does not finish, because the
 * disk hangs or has no space at all. `no-leader`: it knows no leader, or cannot connect to it. A disk that is only too
 * full for the writes of clients still takes entries.
 */
export const memberStalls = ['log', 'no-leader'] as const
export type MemberStall = (typeof memberStalls)[number]

/** A problem ends when it has not been reported for this long. */
const lastsSeconds = 4
/** The limit of log lines for one problem whose details keep changing. */
const linesMax = 4

export class HealthProblemTracker {
  readonly #log: Logger
  readonly #open = new Map<string, { readonly text: string; readonly logged: Set<string>; secondsLeft: number }>()

  constructor(log: Logger) {
    this.#log = log
  }

  get texts(): readonly string[] {
    return [...this.#open.values()].map(({ text }) => text)
  }

  /** The problems whose topic names a member: `member ID` or `behind ID`. */
  get aboutPeers(): readonly PeerProblem[] {
    return [...this.#open].flatMap(([topic, { text }]) => {
      const about = /^(?:member|behind) (\S+)$/.exec(topic)?.[1]
      return about === undefined ? [] : [{ about, text }]
    })
  }

  has(topic: string): boolean {
    return this.#open.has(topic)
  }

  note(findings: ProblemsByTopic): void {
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
      this.#log.info('a problem is over', { problem: problem.text })
    }
  }
}

export const slowDiskProblem: ProblemsByTopic = { disk: 'slow disk: flushes of the log take more than 0.1 s' }
export const tooManyWritesProblem: ProblemsByTopic = {
  queue: 'too many writes wait: new ones are refused until those are committed',
}
export const failedSnapshotProblem = (reason: string): ProblemsByTopic => ({
  'own-snapshot': `the last snapshot failed, so the log keeps growing: ${reason}`,
})
/** The cause and the remedy of the proposal failure `refounded`. */
export const refoundedAdvice = 'another cluster counts this member as its own; stop the group that has the wrong data'
export const refoundedProblem: ProblemsByTopic = { refounded: `writes are refused: ${refoundedAdvice}` }
export const droppedPeersProblem = (members: readonly string[]): ProblemsByTopic => ({
  forked: `the cluster has split: a forced new cluster has dropped the members ${members.join(', ')}, which still run; compare their keys, and stop the side that has the wrong data`,
})
export const noClusterTimeProblem: ProblemsByTopic = {
  time: "this member waits for the cluster's time: the others answer too slowly, or not at all",
}

/**
 * Warns if the cluster time differs from the majority's wall clocks, or else from this machine's. Differences below
 * half a minute are ignored.
 *
 * @param skews this member's and the majority's wall clock, each minus the cluster time
 * @param offsetMs the skew that the last clock reset has recorded
 */
export function findClockSkewProblems(
  { ownMs, majorityMs }: { readonly ownMs: number; readonly majorityMs: number | undefined },
  offsetMs: number,
  hint = 'check the clocks',
): ProblemsByTopic {
  const cluster = describeSkew(offsetMs - (majorityMs ?? offsetMs))
  if (cluster !== undefined)
    return { clock: `the cluster's time is ${cluster} the clocks of most members: TTLs run as before; ${hint}` }
  const own = describeSkew(ownMs - offsetMs)
  if (own === undefined) return {}
  return { clock: `the clock of this machine is ${own} the cluster's time: TTLs run as before; check the clocks` }
}

function describeSkew(aheadMs: number): string | undefined {
  const minutes = Math.round(Math.abs(aheadMs) / 60_000)
  return minutes === 0 ? undefined : `${minutes} min ${aheadMs > 0 ? 'ahead of' : 'behind'}`
}
