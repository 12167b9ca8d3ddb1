/** The errors and warnings for Quadlet files. */

/** Machine-readable error kinds. Unlike a {@link QuadletWarningKind}, an error means that no service is generated. */
export type QuadletErrorKind =
  /** A line that is not a section header, comment or `Key=value`, or an assignment before the first section. */
  | 'bad-line'
  | 'unknown-key'
  /** A required key is missing. */
  | 'missing-key'
  /** Two keys that exclude each other. */
  | 'conflicting-keys'
  | 'bad-value'
  /** A referenced Quadlet file is not among those being translated. */
  | 'missing-file'
  /** A Quadlet file that this one references has an error, and so has no service. */
  | 'refused-file'
  /** Another file, or another folder in the cluster, makes a service of the same name. */
  | 'duplicate-service'

/** The kind of a problem that does not prevent the translation of a file. */
export type QuadletWarningKind =
  /** A value has no effect: it has an escape that podman does not know, or is the owner of a cluster's secret. */
  | 'dropped-value'
  /** An image name without a registry, which machines may resolve differently. */
  | 'short-image-name'
  /** Podman advises against this key of `[Service]`. */
  | 'unsupported-key'
  /** An optional device (`AddDevice=-…`) was left out, because it is unknown whether the machine has it. */
  | 'left-out-device'
  /** The owner of a volume is given by name, which podman does not look up. */
  | 'unread-owner'
  /** An earlier file with the same name takes precedence. */
  | 'hidden-file'
  /** A file uses a volume, pod or container of another directory, or has a copy of its network. */
  | 'shared-resource'
  /** A unit file has a type that a cluster does not run. */
  | 'ignored-unit'
  /** The file has changed, but a volume or network that already exists on a machine is not recreated. */
  | 'not-recreated'
  /** The key needs a newer podman than the oldest one that the services must run on. */
  | 'newer-podman'
  /** The line is written for rootless podman, and root runs the service. */
  | 'rootless'
  /** The application lacks a secret of this name, so podman must have one on the machine. */
  | 'podman-secret'

/** An error or warning with its position and remedy. */
export type QuadletProblem = {
  /** The path of the Quadlet file or drop-in that has the problem, as the caller gave it. */
  readonly path: string
  /** 1-based. Problems of the whole file are reported at line 1. */
  readonly line: number
  readonly message: string
  readonly remedy: string
} & (
  | { readonly severity: 'error'; readonly kind: QuadletErrorKind }
  | { readonly severity: 'warning'; readonly kind: QuadletWarningKind }
)

/** Builds the error for a line of a file. */
export function fileError(kind: QuadletErrorKind, path: string, line: number, message: string, remedy: string) {
  return { severity: 'error', kind, path, line, message, remedy } as const
}

export const isError = ({ severity }: { readonly severity: string }): boolean => severity === 'error'
