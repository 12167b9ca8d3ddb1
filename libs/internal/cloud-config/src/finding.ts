/** The problems that validation reports for a document. */

/** The kind of a problem in a document. Compare it instead of the message, which may change. */
export type FindingKind =
  /** The user-data has an unknown format, or is an Ignition config. */
  | 'unrecognized'
  | 'ignition'
  /** There is text before `#cloud-config`. */
  | 'header'
  | 'yaml'
  | 'too-large'
  /** The YAML document is a list or a scalar instead of a mapping, so it sets nothing. */
  | 'no-keys'
  | 'unreadable-key'
  | 'unknown-key'
  /** The key is valid, but in another section. */
  | 'misplaced-key'
  | 'duplicate-key'
  | 'deprecated-key'
  | 'wrong-type'
  | 'invalid-value'
  | 'undecodable-content'
  | 'unknown-address'
  | 'missing-name'
  | 'invalid-name'
  /** A mode such as 420, which is 0644 converted to decimal by a YAML tool. */
  | 'decimal-mode'
  | 'hosts-replaced'
  /** An enabled etcd or fleet unit would start at the next boot before cloud-init configures it. */
  | 'starts-unconfigured'
  /** A key for a part of CoreOS that has no counterpart here, such as an update channel. */
  | 'unsupported'
  /** A lint error in the text of a unit. */
  | 'unit'

/** An error, warning or note about a document. */
export type CloudConfigFinding = {
  /** 1-based. */
  readonly line: number
  /** With an `error`, nothing of the document is applied. */
  readonly severity: 'error' | 'warning' | 'info'
  readonly kind: FindingKind
  /** The same text as coreos-cloudinit's, if it reports this problem too. */
  readonly message: string
  /** How to fix the problem, as an imperative. */
  readonly remedy: string
  /** The finding is about a dropped value. coreos-cloudinit only warns; callers may treat it as an error. */
  readonly losesValue?: true
}

/** Collects the findings of one document. `losesValue` marks a finding about a value that is dropped. */
export type FindingReporter = Record<
  CloudConfigFinding['severity'],
  (kind: FindingKind, line: number, message: string, remedy: string, losesValue?: boolean) => void
>

/** Returns a reporter that appends to `findings`. */
export function createFindingReporter(findings: CloudConfigFinding[]): FindingReporter {
  const at =
    (severity: CloudConfigFinding['severity']): FindingReporter['error'] =>
    (kind, line, message, remedy, losesValue) =>
      findings.push({ line, severity, kind, message, remedy, ...(losesValue && { losesValue }) })
  return { error: at('error'), warning: at('warning'), info: at('info') }
}
