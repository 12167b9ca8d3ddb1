/** The actions of a session, from the request to its effect. Nothing counts as done before the cluster shows it. */

import type { OpsContext } from '@cluster/fleet-ops/internal'
import { type Clock, describeError, escapeControlCharacters } from '@cluster/prelude'
import type { EffectCheck, Progress } from './action-effects.ts'
import type { Action, ActionResult } from './actions.ts'
import type { Cluster } from './cluster.ts'
import { describeAction } from './describe-action.ts'

export type ActionStatus = Progress & {
  readonly id: number
  readonly action: Action
  readonly title: string
  readonly command: string
  /** The session sends further requests, so closing it would leave the action unfinished. */
  readonly needsSession: boolean
}

export type Activity = {
  /** Sends an action, unless the data is not live. Never rejects. */
  readonly run: (action: Action, cluster: Cluster | undefined, isLive: boolean) => Promise<ActionResult>
  /** The latest actions, oldest first. Each follows the cluster until it has ended, and is then listed only briefly. */
  readonly list: (cluster: Cluster) => readonly ActionStatus[]
}

type Entry = {
  status: ActionStatus
  readonly askedAtMs: number
  acceptedAtMs?: number
  check?: EffectCheck
  endedAtMs?: number
}

const notLive = { kind: 'refused', lines: ['nothing was changed, because the data is not live'] } as const

const entriesMax = 20
const doneShownMs = 6000
/** A refusal or a final failure takes longer to read. It goes too, because its reason may have ceased to be true. */
const failureShownMs = 60_000
/** fleetd's stream has every change within this time. */
const streamLagMsMax = 10_000

/**
 * @param onChange is called when `list` has changed although the cluster has not
 * @param lastLiveAtMs when the data was last known to be current, by the context's clock
 */
export function createActivity(
  context: OpsContext & { readonly clock: Clock },
  onChange: () => void,
  lastLiveAtMs: () => number | undefined,
): Activity {
  const { clock } = context
  let entries: Entry[] = []
  let lastId = 0

  /** Loading the code can fail too, as when fleetd was upgraded under the tab. */
  const send = (action: Action, cluster: Cluster) =>
    import('./send-action.ts').then(
      ({ sendAction }) => sendAction(context, cluster, action),
      (error: unknown) =>
        ({ kind: 'refused', lines: [...describeError(error), 'Nothing was changed; reload the page'] }) as const,
    )

  return {
    async run(action, cluster, isLive) {
      if (cluster === undefined) return notLive
      const asked = { tone: 'progress', word: 'Requested', lines: [], needsSession: true } as const
      const status = { ...describeAction(cluster, action), ...asked, id: ++lastId, action }
      const entry: Entry = { status, askedAtMs: clock.monotonicMs() }
      entries = [...entries.slice(1 - entriesMax), entry]
      onChange()
      const sent = isLive ? await send(action, cluster) : notLive
      onChange()
      if (sent.kind === 'accepted') {
        entry.check = sent.check
        entry.acceptedAtMs = clock.nowMs()
        entry.status = { ...status, needsSession: action.kind === 'restart' }
        return { kind: 'accepted' }
      }
      const lines = sent.lines.map((line) => escapeControlCharacters(cluster.withLabels(line)))
      entry.status = { ...status, tone: 'failed', word: 'Refused', lines, needsSession: false }
      entry.endedAtMs = clock.monotonicMs()
      return { kind: sent.kind, lines }
    },
    list(cluster) {
      const nowMs = clock.monotonicMs()
      for (const entry of entries) {
        if (entry.check === undefined || entry.endedAtMs !== undefined) continue
        const hasCaughtUp = (lastLiveAtMs() ?? 0) - (entry.acceptedAtMs ?? 0) > streamLagMsMax
        const { lines, ...status } = entry.check(cluster, { elapsedMs: nowMs - entry.askedAtMs, hasCaughtUp })
        const needsSession = entry.status.needsSession && status.tone === 'progress'
        entry.status = { ...entry.status, ...status, lines: lines.map(cluster.withLabels), needsSession }
        if (status.isFinal) entry.endedAtMs = nowMs
      }
      entries = entries.filter(
        ({ status, endedAtMs = nowMs }) =>
          nowMs - endedAtMs < (['ok', 'idle'].includes(status.tone) ? doneShownMs : failureShownMs),
      )
      return entries.map(({ status }) => status)
    },
  }
}
