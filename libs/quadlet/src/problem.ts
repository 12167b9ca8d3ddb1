/** What can be wrong with a Quadlet file. */

/** Programs decide by it. Those of {@link QuadletWarning} leave the service as podman makes it. */
export type QuadletErrorKind =
  /** A line that is no section, comment or `Key=value`, or a key ahead of any section. */
  | 'bad-line'
  | 'unknown-key'
  /** The file does not work without this key. */
  | 'missing-key'
  /** Two keys that exclude each other. */
  | 'conflicting-keys'
  | 'bad-value'
  /** A file is named that is not in the set. */
  | 'missing-file'
  /** A file that this one needs was refused. */
  | 'refused-file'
  /** Another file, or another folder in the cluster, makes a service of the same name. */
  | 'duplicate-service'

export type QuadletWarning =
  /** Podman drops a value with an escape that it does not know. */
  | 'dropped-value'
  /** An image without a registry: each machine may look for it elsewhere. */
  | 'short-image-name'
  /** Podman advises against this key of `[Service]`. */
  | 'unsupported-key'
  /** A device that is wanted only where it exists. */
  | 'left-out-device'
  /** The owner of a volume is given by name, which podman does not look up. */
  | 'unread-owner'
  /** A file of the same name came before this one. */
  | 'hidden-file'
  /** The cluster still has a unit whose file has left the folder. */
  | 'removed-file'
  /** A volume or network that a machine has made does not change with its file. */
  | 'not-recreated'

/** A mistake, where it stands, and what to do. */
export type QuadletProblem = {
  /** The file as it was given, or the drop-in. */
  readonly path: string
  /** From 1; 1 also for what concerns the whole file. */
  readonly line: number
  readonly message: string
  readonly remedy: string
} & (
  | { readonly severity: 'error'; readonly kind: QuadletErrorKind }
  | { readonly severity: 'warning'; readonly kind: QuadletWarning }
)
