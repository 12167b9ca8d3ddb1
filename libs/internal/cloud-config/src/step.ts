/** One action on the machine. Steps are executed in order. */
import type { UnitCommand } from './fields.ts'
import { redactUrls } from './secrets.ts'

/** One change to a machine. The caller executes the steps in order; `describeStep` renders one as text. */
export type ProvisioningStep =
  | { readonly kind: 'set-hostname'; readonly hostname: string }
  /** Runs `useradd` with these arguments. The password is set by a separate step. */
  | { readonly kind: 'add-user'; readonly user: string; readonly arguments: readonly string[] }
  | { readonly kind: 'set-password'; readonly user: string; readonly hash: string }
  /** The keys replace those that an earlier run wrote under the same label. */
  | { readonly kind: 'authorize-keys'; readonly user: string; readonly label: string; readonly keys: readonly string[] }
  /** Like `authorize-keys`, with keys fetched from a URL that returns a JSON list of `{"key": …}`. */
  | { readonly kind: 'import-keys'; readonly user: string; readonly label: string; readonly url: string }
  | WriteFileStep
  /** Replaces the path by a symlink to /dev/null. */
  | { readonly kind: 'mask-unit'; readonly unit: string; readonly path: string }
  /** The path is removed if it is an empty file or leads to /dev/null. */
  | { readonly kind: 'unmask-unit'; readonly unit: string; readonly path: string }
  /** With `isRuntime`, the unit is enabled only until the next boot. */
  | { readonly kind: 'enable-unit'; readonly unit: string; readonly isRuntime: boolean }
  | { readonly kind: 'reload-systemd' }
  | { readonly kind: 'command-unit'; readonly command: UnitCommand; readonly unit: string }
  /** Runs user-data that is a script, with bash. */
  | { readonly kind: 'run-script'; readonly text: string }

/** Creates or replaces a file. `mode` holds the permission bits, such as `0o644`. */
export type WriteFileStep = {
  readonly kind: 'write-file'
  readonly path: string
  /** The file's content. U+DC80…U+DCFF stand for non-UTF-8 bytes; write it with `encodeText` of @cluster/unit-file. */
  readonly text: string
  readonly mode: number
  /** `USER` or `USER:GROUP`; absent: root. */
  readonly owner?: string | undefined
}

/** Describes a step in one line, without secrets. */
export function describeStep(step: ProvisioningStep): string {
  switch (step.kind) {
    case 'set-hostname':
      return `set the host name to ${step.hostname}`
    case 'add-user':
      return `add user ${step.user}`
    case 'set-password':
      return `set the password of ${step.user}`
    case 'authorize-keys':
      return `let ${step.keys.length} ${step.keys.length === 1 ? 'key' : 'keys'} log in as ${step.user}`
    case 'import-keys':
      return `let the keys of ${redactUrls(step.url)} log in as ${step.user}`
    case 'write-file':
      return `write ${step.path}`
    case 'mask-unit':
      return `mask ${step.unit}`
    case 'unmask-unit':
      return `unmask ${step.unit}`
    case 'enable-unit':
      return `enable ${step.unit}${step.isRuntime ? ' until the next boot' : ''}`
    case 'reload-systemd':
      return 'reload systemd'
    case 'command-unit':
      return `${step.command} ${step.unit}`
    case 'run-script':
      return 'run the script'
    default:
      return step satisfies never
  }
}
