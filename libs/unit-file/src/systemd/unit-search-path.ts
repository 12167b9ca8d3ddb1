/** Where systemd looks for unit files, highest first. docs/rules/unit-files.md §7.1. */

/** The unit directories of one service manager, and their roles for `enable` and `is-enabled`. */
export type UnitSearchPath = {
  /** In order of priority, highest first. */
  readonly directories: readonly string[]
  /** Where `enable` makes its links. */
  readonly configDirectory: string
  /** Where `enable --runtime` creates its symlinks. */
  readonly runtimeDirectory: string
  /** The directories that a reboot clears. `is-enabled` reports their contents as “runtime”. */
  readonly runtimeDirectories: readonly string[]
  readonly generatorDirectories: readonly string[]
  readonly transientDirectory: string
}

/** The system manager's search path, on a machine where `/lib` is `/usr/lib`. */
export const systemSearchPath: UnitSearchPath = {
  directories: [
    '/etc/systemd/system.control',
    '/run/systemd/system.control',
    '/run/systemd/transient',
    '/run/systemd/generator.early',
    '/etc/systemd/system',
    '/etc/systemd/system.attached',
    '/run/systemd/system',
    '/run/systemd/system.attached',
    '/run/systemd/generator',
    '/usr/local/lib/systemd/system',
    '/usr/lib/systemd/system',
    '/run/systemd/generator.late',
  ],
  configDirectory: '/etc/systemd/system',
  runtimeDirectory: '/run/systemd/system',
  runtimeDirectories: [
    '/run/systemd/system.control',
    '/run/systemd/transient',
    '/run/systemd/generator.early',
    '/run/systemd/system',
    '/run/systemd/system.attached',
    '/run/systemd/generator',
    '/run/systemd/generator.late',
  ],
  generatorDirectories: ['/run/systemd/generator.early', '/run/systemd/generator', '/run/systemd/generator.late'],
  transientDirectory: '/run/systemd/transient',
}
