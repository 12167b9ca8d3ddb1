/** `CreateHostPath=`: the paths that a service needs on its machine. See docs/decisions/055-host-paths.md. */
import { valueOr } from '@cluster/prelude'
import { expandSpecifiers, placeholderSpecifierContext } from '../names/specifiers.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { quoteWord } from '../syntax/words.ts'
import { escapeVariables } from '../values/exec-environment.ts'
import { readSettingValues } from './settings.ts'

/** Without a unit's name, the specifiers stay as they are written. */
const writtenPaths = (options: readonly UnitOption[]): readonly string[] => [
  ...new Set(readSettingValues('', options, 'CreateHostPath').flatMap(({ value }) => value ?? [])),
]

/** The paths of a unit, with their specifiers expanded. */
export const findHostPaths = (unitName: string, options: readonly UnitOption[]): readonly string[] =>
  writtenPaths(options).map((path) =>
    valueOr(expandSpecifiers(path, { ...placeholderSpecifierContext, unitName }), path),
  )

/** Has the file `PATH/.mount` for each path, with its mount point at the last start. */
export const hostPathRecordDirectory = '/var/lib/fleet/host-paths'

/** The exit status of the command for a file system that is not mounted. */
export const unmountedExitStatus = 72

/**
 * Creates the missing ones among its arguments, and records the mount point of each. A path that is missing or empty
 * while that file system is not mounted fails the start: the service would write a second copy below the mount point.
 */
const script = [
  `PATH=/usr/sbin:/usr/bin:/sbin:/bin; umask 022; for p; do r=${hostPathRecordDirectory}$p/.mount`,
  'if [ -s "$r" ] && m=$(cat "$r") && ! mountpoint -q "$m" && [ -z "$(ls -A "$p" 2>/dev/null | head -n 1)" ]',
  `then echo "$p was on $m, which is not mounted" >&2; exit ${unmountedExitStatus}; fi`,
  '[ -e "$p" ] || mkdir -pv "$p" || exit; m=$(realpath "$p") || exit',
  'until [ "$m" = / ] || mountpoint -q "$m"; do m=$(dirname "$m"); done',
  'mkdir -p "$(dirname "$r")" && echo "$m" >"$r"; done; exit 0',
].join('; ')

/** The value of `ExecStartPre=` that creates the paths, as root like docker; `undefined` if there are none. */
export function renderHostPathCommand(options: readonly UnitOption[]): string | undefined {
  const paths = writtenPaths(options).map(quoteWord)
  return paths.length === 0 ? undefined : escapeVariables(`+/bin/sh -c '${script}' CreateHostPath ${paths.join(' ')}`)
}

/** Whether a command is that of `renderHostPathCommand`. Its words are only paths, whatever they look like. */
export const isHostPathCommand = (command: string): boolean => command.includes("' CreateHostPath ")
