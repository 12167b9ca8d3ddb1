/** The consensus or the log half of the pipeline. A worker thread or the local event loop drives it. */
export interface Part {
  /** Does up to a few milliseconds of pending work. Returns false if there was none. */
  step(): boolean
  /** The driver checks this last before it sleeps, so that no wake-up is lost. */
  hasWork(): boolean
  /** The longest time that the driver may sleep before the next step. */
  sleepMs(): number
  readonly isOver: boolean
}
