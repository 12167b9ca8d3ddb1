/**
 * Reads and edits the text of fleet.conf, and preserves its other lines.
 */
import { parseConfigFile, splitQuoted } from '@cluster/daemon'

/** Values of fleet.conf by key. In a change, `undefined` removes the key. */
export type Settings = Readonly<Record<string, string | undefined>>

/** The items of a setting that is a list; none if it is not set. */
export const listIn = (settings: Settings, key: string): readonly string[] => splitQuoted(settings[key] ?? '')

/** As in fleetd, the last occurrence of a key wins. */
export const parseSettings = (text: string): Settings =>
  Object.fromEntries(parseConfigFile(text).entries.map(({ key, value }) => [key, value]))

/** Parses the text into a lookup by key. */
export function parseFleetConf(text: string): (key: string) => string | undefined {
  const settings = parseSettings(text)
  return (key) => settings[key]
}

/** The text with the lines of these keys replaced. */
export function withSettings(text: string, settings: Settings): string {
  const lines = Object.entries(settings).map(([key, value]) => (value === undefined ? '' : `${key} = "${value}"\n`))
  const old = parseConfigFile(text).entries.filter(({ key }) => Object.hasOwn(settings, key))
  const before = text.split('\n')
  // Also remove the continuation lines that follow a trailing backslash.
  const isOld = (at: number): boolean =>
    old.some(({ line }) => line === at + 1) || (/\\\s*$/.test(before[at - 1] ?? '') && isOld(at - 1))
  const kept = before.filter((_, at) => !isOld(at))
  // The keys go to the top, because fleetd ignores keys that follow a section header.
  return `${lines.join('')}${text === '' ? '' : `\n${kept.join('\n')}`}`
}
