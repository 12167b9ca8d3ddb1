/**
 * The words before `podman run` that put secrets into its environment, from where `--env NAME` takes them. A command line
 * would show a value to every user, and an `--env-file` cannot hold a line break.
 */
import { escapeExpansions } from './command-line.ts'

/** The `$0` of the script, by which a launcher is recognized. */
const marker = 'fleet-secrets'

// The dot keeps the final line breaks of a value, which `$(…)` would remove.
const script = [
  'while [ "$1" != -- ]',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: a shell script
  'do fleet_value=$(cat "${1%:*}" && echo .) || exit; export "${1##*:}=${fleet_value%.}"; shift',
  'done; shift; exec "$@"',
].join('; ')

/** The start of an `Exec…=` value that sets each variable to the content of a file. Empty without variables. */
export function renderSecretLauncher(filesByVariable: ReadonlyMap<string, string>): string {
  const pairs = Array.from(filesByVariable, ([variable, file]) => `${file}:${variable}`)
  return pairs.length === 0 ? '' : `/bin/sh -c '${escapeExpansions(script)}' ${marker} ${pairs.join(' ')} -- `
}

const launcher = new RegExp(`^/bin/sh -c '[^']*' ${marker} .*? -- `)

/** An `Exec…=` value without its launcher, if it has one. */
export const withoutSecretLauncher = (command: string): string => command.replace(launcher, '')

/** How many words at the start of an argv belong to a launcher. */
export const countSecretLauncherWords = (argv: readonly string[]): number =>
  argv[3] === marker ? argv.indexOf('--') + 1 : 0
