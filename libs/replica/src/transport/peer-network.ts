import type { openFrameStream } from '@cluster/http'

/** The connections and the clock that the streams between members use. A simulation supplies its own. */
export type PeerNetwork = {
  readonly openFrames: typeof openFrameStream
  readonly monotonicMs: () => number
  /** Calls back once after `ms`. Does not keep the process alive. */
  readonly after: (ms: number, callback: () => void) => void
}
