/** What a machine and its services use, from the counters of the kernel and of systemd. */

/** A counter is absent if the machine does not account for it. */
export type UsageCounters = {
  /** The processor time so far, of all cores together. */
  readonly cpuSeconds?: number | undefined
  readonly memoryBytes?: number | undefined
}

/** The usage of one service. Its counters begin at its last start. */
export type UnitUsage = UsageCounters & {
  readonly name: string
  /** How often `Restart=` has started it. */
  readonly restarts: number
  /** Whether its last run, or the one before a restart, was killed for lack of memory. */
  readonly wasOutOfMemory: boolean
}

/** The usage of a machine since its boot. Its memory leaves out caches that the kernel can drop. */
export type MachineUsage = UsageCounters & { readonly units: readonly UnitUsage[] }
