/** A host unit is a systemd unit that was installed on the machine outside fleet. */

export type HostUnitFile = {
  readonly path: string
  readonly text: string
  /** Whether the file is not world-readable. */
  readonly isPrivate?: boolean
}

/** A unit that the host runs from files of its own, as `readHostUnits` of `@cluster/systemd` finds it. */
export type HostUnit = {
  readonly name: string
  /** The unit file, then the unit's own drop-ins; empty if it has no file. */
  readonly files: readonly HostUnitFile[]
  /** For a unit that a systemd generator makes: the file that it is made from, such as a Quadlet file. */
  readonly source?: Omit<HostUnitFile, 'text'> | undefined
  readonly activeState: string
  readonly mainPid: number
  readonly invocationId: string
  /** Units that start or require this one, except targets. */
  readonly neededBy: readonly string[]
}
