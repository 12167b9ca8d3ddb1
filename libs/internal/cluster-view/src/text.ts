/** Names and counts as a user interface shows them. */

/** A unit's name without the suffix `.service`, which `fleetctl` also takes as the default. */
export const shortUnitName = (name: string): string => name.replace(/\.service$/, '')

/** A count with separators: `10,000`. */
export const formatCount = (count: number): string => (count < 1000 ? String(count) : count.toLocaleString('en'))

/** A count with its noun: `1 machine`, `1,000 machines`. */
export const countOf = (count: number, noun: string): string => `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`

/** The text with a capital first letter. */
export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

/** Capitalizes a first word. The names of programs, units and machines keep their case. */
const capitalizeProse = (line: string): string =>
  /^(?!(?:fleetd|fleetctl|kvd|etcd|systemd|docker|podman|[a-f]{32})\b)[a-z]+ /.test(line) ? capitalize(line) : line

/** A line of an error message as a sentence. A command gets no full stop. */
export function toSentence(line: string): string {
  const text = capitalizeProse(line)
  return /[.?!]$|(?:^|: )(?:fleetctl|journalctl) /.test(text) ? text : `${text}.`
}

/** A message as a screen shows it: capitalized, and with machines by name. */
export const sentence = (cluster: { readonly withLabels: (text: string) => string }, message: string): string =>
  cluster.withLabels(capitalizeProse(message))

/** The lines of an error, which may hold line breaks, as sentences. */
export const toSentences = (lines: readonly string[]): readonly string[] =>
  lines.flatMap((text) => text.split('\n').filter(Boolean)).map(toSentence)

/** A machine's metadata as `KEY=VALUE`. */
export const labelTexts = (metadata: Readonly<Record<string, string>>): readonly string[] =>
  Object.entries(metadata).map(([key, value]) => `${key}=${value}`)
