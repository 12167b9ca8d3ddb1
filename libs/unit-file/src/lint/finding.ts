/** The types of lint's input and output: findings have a position, a remedy and, if possible, an automatic fix. */
import type { Position } from '../syntax/source.ts'
import type { LintId, LintSeverity, quadletCatalogue } from './catalogue.ts'

/** A range in a file; `end` is exclusive. Lines and columns are 1-based, columns in UTF-16 units. */
export type LintRange = { readonly start: Position; readonly end: Position }

/** Replaces a range with text. An empty range is an insertion. */
export type TextEdit = { readonly range: LintRange; readonly text: string }

/** An automatic fix: edits to the file of the finding. */
export type LintFix = {
  /** Describes the fix, as an imperative: `write RestartSec=`. */
  readonly title: string
  readonly edits: readonly TextEdit[]
}

/** One problem, with its position and remedy. */
export type LintFinding = {
  readonly id: LintId | (typeof quadletCatalogue)[number]['id']
  /** The catalogue's severity, or a lower one for a mild case. */
  readonly severity: LintSeverity
  /** The path as it was given. */
  readonly path: string
  readonly range: LintRange
  /** The description of the problem, which quotes the file as it is written. */
  readonly message: string
  /** How to fix the problem. */
  readonly remedy: string
  readonly fix?: LintFix | undefined
}

/** A file to lint: a unit or a drop-in. */
export type LintFile = {
  /** The base name is the unit's name; `NAME.d/x.conf` is a drop-in of `NAME`. */
  readonly path: string
  /** Bytes, or text in which U+DC80…U+DCFF stand for bytes that are not UTF-8. */
  readonly text: string | Uint8Array
  /** The permission bits. If absent, they are not checked. */
  readonly mode?: number | undefined
}

/** Information about the target machines that the files do not contain. */
export type LintTargetFacts = {
  /** The oldest systemd of the machines that the units are for; 252 unless given. */
  readonly systemdVersion?: number | undefined
  /**
   * Whether a unit outside the linted files exists; `undefined` if unknown. A missing dependency is reported only for
   * `false`. A unit that a file cannot work without, such as a timer's service, is reported unless the answer is
   * `true`.
   */
  readonly unitExists?: ((name: string) => boolean | undefined) | undefined
  /** Whether an absolute path is a program that can be run; absent: programs are not looked for. */
  readonly isExecutable?: ((path: string) => boolean) | undefined
}

/** A finding as a rule reports it, before the default severity and the path are filled in. */
export type RuleFinding = Pick<LintFinding, 'range' | 'message' | 'remedy' | 'fix'> & {
  readonly id: LintId
  /** Set to lower the catalogue's severity. */
  readonly severity?: 'warning' | 'info' | undefined
  /** Set if the finding is in another file than the one being checked. */
  readonly path?: string | undefined
}

/** A finding of a rule that checks all files together, and so must name the file. */
export type CrossUnitFinding = RuleFinding & { readonly path: string }
