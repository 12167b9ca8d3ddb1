/** The types of a vector set: named cases, each of which returns its differences from the recording. */
import type { Programs } from './programs.ts'

/** A place where our answer is not the recorded one. */
export type Difference = { readonly at: string; readonly expected: unknown; readonly actual: unknown }

/** A case in which our answer differs on purpose. */
export type Deviation = {
  readonly set: string
  /** The name of the case. */
  readonly case: string
  readonly reason: string
  /** The exact differences from the recording that the case must produce. */
  readonly outcome: readonly Difference[]
}

export type VectorCase = {
  /** Unique within the set: `file.json: name of the case`. */
  readonly name: string
  /** Runs the case. It passes if it returns no differences and does not throw. */
  readonly run: () => readonly Difference[] | Promise<readonly Difference[]>
}

/** The folder a set is read from. */
export type VectorFolder = {
  /** File names in the folder and below it, relative, sorted. */
  readonly files: readonly string[]
  readonly readJson: (file: string) => unknown
  readonly readBytes: (file: string) => Uint8Array
}

export type VectorSet = {
  readonly name: string
  /** The name of another set whose recordings this set replays. Absent if it has its own. */
  readonly recordedAs?: string
  /**
   * Every case of every file of the folder. Files are told apart by the shape of their cases, not only by their
   * names, so that a folder of further cases in the same form runs too.
   */
  readonly cases: (folder: VectorFolder, programs: Programs) => readonly VectorCase[]
  /** What a reader should know of this run: for example cases that are left out, and why. */
  readonly notes?: (folder: VectorFolder) => readonly string[]
  /**
   * The set's requirements that this host does not meet, one line each with a hint. Only sets that boot a lab define
   * this, and the unit tests skip them.
   */
  readonly obstacles?: () => readonly string[]
}
