/** One stage of the write pipeline: Raft consensus, or log writing. A worker thread or the local event loop runs it. */
export interface PipelineStage {
  /** Does up to a few milliseconds of pending work. Returns false if there was none. */
  step(): boolean
  /** Whether input is waiting. The thread checks this just before it sleeps, so that no wake-up is lost. */
  hasWork(): boolean
  /** The longest time that the driver may sleep before the next step. */
  sleepMs(): number
  /** Whether no peer waits for this stage, so that it may block its thread. Default: while it has no deadline. */
  mayBlock?(): boolean
  readonly isOver: boolean
}
