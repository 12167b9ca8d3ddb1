/** The messages that systemd logs while it loads a unit, each with a machine-readable kind and systemd's exact text. */

export type MessagePriority = 'error' | 'warning' | 'notice' | 'info'

/** The kinds of errors in a value. */
export type ValueErrorKind =
  /** Not understood, or out of range. */
  | 'bad-value'
  /** A path that is not absolute, or holds `..`. */
  | 'bad-path'
  /** A quote that does not end, an unknown escape, a part that is missing. */
  | 'bad-syntax'
  /** Specifiers that do not exist, or have no value here. */
  | 'bad-specifier'
  /** A command that does not begin with a program. */
  | 'bad-program'
  /** An unknown escape sequence in a command. systemd keeps it literally and warns. */
  | 'unknown-escape'
  /** The value is accepted but deprecated. */
  | 'obsolete'

/** The kinds of errors in a line, apart from its value. */
export type LineErrorKind =
  | 'not-utf-8'
  | 'bad-header'
  | 'unknown-section'
  | 'no-section'
  | 'no-equals-sign'
  | 'no-key'
  | 'unknown-key'
  | 'removed-key'

/** Why systemd refuses a unit although each line is valid. */
export type BadUnitSettingKind =
  | 'no-command'
  | 'no-start-command'
  | 'no-effect'
  | 'several-start-commands'
  | 'oneshot-restarts'
  | 'oneshot-exit-type'
  | 'no-bus-name'
  | 'pam-kill-mode'
  | 'no-address'
  | 'accepts-datagrams'
  | 'accepts-nobody'
  | 'accepts-for-service'
  | 'no-trigger'
  | 'other-path'
  | 'no-source'
  | 'automounts-root'

/** A message about one value, before its position is added. */
export type ValueFinding = {
  readonly kind: ValueErrorKind
  readonly priority: MessagePriority
  /** systemd's exact message. */
  readonly text: string
  /** The offending part of the value; absent if the message concerns the whole value. */
  readonly part?: string | undefined
}

/** A journal message about a unit. It has a line number if it concerns an assignment. */
export type UnitMessage = {
  readonly kind:
    | ValueErrorKind
    | LineErrorKind
    | BadUnitSettingKind
    /** A setting that has no effect in combination with the others. */
    | 'no-effect-beside'
    /** A dependency on the unit itself. */
    | 'dropped-dependency'
    /** A dependency symlink that is dangling or is not a symlink. */
    | 'bad-link'
    /** Parsing of the main file was aborted. */
    | 'stopped'
  readonly priority: MessagePriority
  /** systemd's exact message. */
  readonly text: string
  /** The number of the assignment's last physical line. */
  readonly line?: number | undefined
  /** Path of the file, where it is known. */
  readonly file?: string | undefined
  /** The alias that the message concerns, if it is not the unit's primary name. */
  readonly unit?: string | undefined
}

/** Lower-cases the start of systemd's message, so that it can be appended to ours. */
export const uncapitalize = (text: string): string => text.charAt(0).toLowerCase() + text.slice(1)
