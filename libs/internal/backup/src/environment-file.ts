/** Reads the secret `restic.env`. Pure. */
import { err, ok, type Result } from '@cluster/prelude'

/**
 * Parses lines of `KEY=VALUE`, with an optional `export` and optional matching quotes. Nothing is expanded, and a `#`
 * inside a value starts no comment, because passwords contain any character.
 *
 * @returns the variables, or what is wrong with the file. The message never quotes it
 */
export function parseResticEnvironment(text: string): Result<Readonly<Record<string, string>>, string> {
  const variables = new Map<string, string>()
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue
    const [, name, value = ''] = /^(?:export\s+)?([A-Za-z_]\w*)=([^\0]*)$/.exec(line.trim()) ?? []
    if (name === undefined) return err(`line ${index + 1} of restic.env is not KEY=VALUE`)
    variables.set(name, /^(["'])(.*)\1$/.exec(value)?.[2] ?? value)
  }
  const lacks = (name: string): boolean => ['', '_FILE', '_COMMAND'].every((suffix) => !variables.get(name + suffix))
  const missing = ['RESTIC_REPOSITORY', 'RESTIC_PASSWORD'].filter(lacks)
  return missing.length > 0 ? err(`restic.env lacks ${missing.join(' and ')}`) : ok(Object.fromEntries(variables))
}
