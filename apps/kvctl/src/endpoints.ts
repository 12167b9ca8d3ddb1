/**
 * Selects and parses the endpoints, from a flag, the environment or the default. Pure.
 *
 * @see docs/rules/etcd-v2.md §7.1
 */
import type { Io } from '@cluster/cli'
import { err, ok, type Result } from '@cluster/prelude'
import type { GlobalFlags } from './flags.ts'

/**
 * The flags and variables that name endpoints, highest precedence first. A flag wins over the variable in its row, but
 * ETCDCTL_ENDPOINTS wins over the flag `--peers` in a later row.
 */
const rows = [
  ['endpoints', 'ETCDCTL_ENDPOINTS'],
  ['endpoint', 'ETCDCTL_ENDPOINT'],
  ['peers', 'ETCDCTL_PEERS'],
] as const

/** Returns the configured endpoints, unparsed; undefined if none is configured. */
export function configuredEndpoints(globals: GlobalFlags, env: Io['env']): readonly string[] | undefined {
  for (const [flag, variable] of rows) {
    const words = globals[flag] || (env[variable] ?? '')
    if (words !== '') return words.split(',')
  }
  return undefined
}

/** `message` is the complete line to print; `exit` is etcdctl's exit code. */
export type InvalidEndpoint = { readonly message: string; readonly exit: 1 | 4 }

/** Parses an endpoint as etcdctl does: a URL, in which `http:` may be omitted before `//`; or `unix:///PATH`. */
export function parseEndpoint(word: string): Result<string, InvalidEndpoint> {
  if (word.startsWith('unix:///')) return ok(word)
  const unparsable = (why: string) => err({ message: `parse ${JSON.stringify(word)}: ${why}`, exit: 1 } as const)
  const [, scheme] = /^([A-Za-z][A-Za-z0-9+.-]*):/.exec(word) ?? []
  if (word.startsWith(':')) return unparsable('missing protocol scheme')
  if (scheme === undefined && !word.startsWith('//')) {
    if (/^[^/]*:/.test(word)) return unparsable('first path segment in URL cannot contain colon')
    return checked(`http://${word}`, unparsable)
  }
  if (scheme !== undefined && scheme !== 'http' && scheme !== 'https') {
    return err({ message: `Error:  unsupported protocol scheme ${JSON.stringify(scheme)}`, exit: 4 })
  }
  return checked(scheme === undefined ? `http:${word}` : word, unparsable)
}

/** Like `parseEndpoint`, but also accepts `HOST:PORT`, which etcdctl does not. */
export function parseLenientEndpoint(word: string): Result<string, InvalidEndpoint> {
  const isHostAndPort = /^(\[[^\]/]+\]|[^:/?#@]+)(:\d+)?$/.test(word)
  return parseEndpoint(isHostAndPort ? `http://${word}` : word)
}

type Unparsable = (why: string) => Result<never, InvalidEndpoint>

function checked(url: string, unparsable: Unparsable): Result<string, InvalidEndpoint> {
  const authority = /^https?:\/\/([^/?#]*)/.exec(url)?.[1] ?? ''
  const host = authority.slice(authority.lastIndexOf('@') + 1)
  if (host.startsWith('[') && !host.includes(']')) return unparsable("missing ']' in host")
  const badPort = /(:[^:\]]*)$/.exec(host.slice(host.lastIndexOf(']') + 1))?.[1]
  if (badPort !== undefined && !/^:\d*$/.test(badPort)) {
    return unparsable(`invalid port ${JSON.stringify(badPort)} after host`)
  }
  const badCharacter = /[ "<>\\^`{|}]/.exec(host)?.[0]
  if (badCharacter !== undefined) return unparsable(`invalid character ${JSON.stringify(badCharacter)} in host name`)
  const badEscape = /%(?![0-9A-Fa-f]{2}).{0,2}/.exec(url)?.[0]
  if (badEscape !== undefined) return unparsable(`invalid URL escape ${JSON.stringify(badEscape)}`)
  if (!URL.canParse(url)) return unparsable('expected http://HOST:PORT')
  return ok(url)
}
