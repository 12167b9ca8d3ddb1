/** Where systemd looks for unit files, highest priority first. docs/rules/unit-files.md §7.1. */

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

const directories = [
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
]

/** The system manager's search path, on a machine where `/lib` is `/usr/lib`. */
export const systemSearchPath: UnitSearchPath = {
  directories,
  configDirectory: '/etc/systemd/system',
  runtimeDirectory: '/run/systemd/system',
  runtimeDirectories: directories.filter((directory) => directory.startsWith('/run/')),
  generatorDirectories: directories.filter((directory) => directory.includes('/generator')),
  transientDirectory: '/run/systemd/transient',
}
