/** Where systemd looks for unit files, highest priority first. docs/rules/unit-files.md §7.1. */

/** The unit directories of one service manager, highest priority first. */
export type UnitSearchPath = { readonly directories: readonly string[] }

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
}
