/** What is to be said about a document: where, how bad, and what to do. */

export type FindingKind =
  /** Not user-data that we know, or it belongs to another program. */
  | 'unrecognized'
  | 'ignition'
  /** Something stands in front of `#cloud-config`. */
  | 'header'
  | 'yaml'
  | 'too-large'
  /** The document is a list or a text: it sets nothing. */
  | 'no-keys'
  | 'unreadable-key'
  | 'unknown-key'
  /** The key is known, at another place. */
  | 'misplaced-key'
  | 'duplicate-key'
  | 'deprecated-key'
  | 'wrong-type'
  | 'invalid-value'
  | 'undecodable-content'
  | 'unknown-address'
  | 'missing-name'
  | 'invalid-name'
  /** A mode such as 420, which is what tools make of 0644. */
  | 'decimal-mode'
  | 'hosts-replaced'
  /** An enabled member starts at the next boot before it is configured. */
  | 'starts-unconfigured'
  /** What lint finds in the text of a unit. */
  | 'unit'

/** One thing that is wrong with a document. */
export type Finding = {
  /** From 1. */
  readonly line: number
  /** With an `error`, nothing of the document is applied. */
  readonly severity: 'error' | 'warning' | 'info'
  readonly kind: FindingKind
  /** In the words of coreos-cloudinit where it has the finding too. */
  readonly message: string
  /** What to do, as an imperative. */
  readonly remedy: string
  /** The steps lack a value that the document has. coreos-cloudinit only warns of that; you may want to refuse it. */
  readonly losesValue?: true
}

export type Report = (finding: Finding) => void
