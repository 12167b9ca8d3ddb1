/** How each program's Node is tuned. The header of the program applies these settings (program-header.ts). */

export type NodeSettings = {
  /** Flags of Node and V8, as shell words. Node 20 must know them too, because an unknown flag keeps it from starting. */
  readonly flags: readonly string[]
  /** Variables of the environment, with shell words as values. Child processes inherit them. */
  readonly variables: Readonly<Record<string, string>>
}

const command: NodeSettings = { flags: [], variables: {} }
const daemon: NodeSettings = { flags: [], variables: {} }

const byProgram: Readonly<Record<string, NodeSettings>> = {
  fleetd: daemon,
  'fleet-dns': daemon,
  kvd: daemon,
  flanneld: daemon,
}

/** @param program the name of a bundle, without `.cjs` */
export const nodeSettingsOf = (program: string): NodeSettings => byProgram[program] ?? command
