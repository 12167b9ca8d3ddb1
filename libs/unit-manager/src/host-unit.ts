/** A unit that the host's systemd has from its own files, as opposed to one that the cluster installed. */

export type HostUnitFile = {
  readonly path: string
  readonly text: string
  /** Whether the file is not world-readable. */
  readonly isPrivate?: boolean
}

export type HostUnit = {
  readonly name: string
  /** The unit file, then the unit's own drop-ins; empty if it has no file. */
  readonly files: readonly HostUnitFile[]
  readonly activeState: string
  readonly mainPid: number
  readonly invocationId: string
  /** Units that start or require this one, except targets. */
  readonly neededBy: readonly string[]
}
