/** Frees the memory of compacted revisions in the background, one slice per turn of the event loop. */

import type { MvccStore } from '@cluster/kv-store'
import type { Timers } from '@cluster/replica/internal'

/** Starts to reclaim, unless that is under way. `onDone` is called when nothing is left. */
export type Reclaimer = (onDone?: () => void) => void

const blockedRetryMs = 100

export function createReclaimer(store: Pick<MvccStore, 'reclaim'>, timers: Timers): Reclaimer {
  let waiting: (() => void)[] | undefined
  const step = (): void => {
    const progress = store.reclaim()
    if (progress === 'more') timers.nextTurn(step)
    else if (progress === 'blocked') timers.after(blockedRetryMs, step)
    else {
      const callbacks = waiting ?? []
      waiting = undefined
      for (const callback of callbacks) callback()
    }
  }
  return (onDone) => {
    const isRunning = waiting !== undefined
    waiting ??= []
    if (onDone !== undefined) waiting.push(onDone)
    if (!isRunning) timers.nextTurn(step)
  }
}
