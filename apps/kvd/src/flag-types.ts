/** Flag types whose error messages match etcd's. */

import { booleanFlag, defineFlag, type Flag, numberFlag, stringFlag } from '@cluster/cli'
import { parseGoBoolean, parseGoDuration, renderGoDuration } from '@cluster/go-text'
import { parseListenAddress } from '@cluster/http'
import { findUrlProblem } from '@cluster/kv-server/internal'
import { err, ok, type Result } from '@cluster/prelude'

export const textFlag = (initial: string, help: string): Flag<string> => stringFlag({ default: initial, help })

export const toggleFlag = (help: string, initial = false): Flag<boolean> => ({
  ...booleanFlag({ default: initial, help }),
  parse: (given) => orParseError(parseGoBoolean(given)),
})

/** A non-negative integer. */
export const countFlag = (initial: number, help: string): Flag<number> => ({
  ...numberFlag({ default: initial, help }),
  parse: (given) =>
    orParseError(/^\d+$/.test(given) && Number.isSafeInteger(Number(given)) ? Number(given) : undefined),
})

/** A quota in bytes. etcd takes a negative one for "no quota", which a store in memory cannot offer. */
export function quotaFlag(help: string): Flag<number> {
  const count = countFlag(0, help)
  const refusal = 'the quota cannot be turned off; give a number of bytes that fits into memory'
  return { ...count, parse: (given) => (/^-\d+$/.test(given) ? err(refusal) : count.parse(given)) }
}

/** A duration as Go writes it, such as `1m30s`, in ms. */
export const durationFlag = (initialMs: number, help: string): Flag<number> =>
  defineFlag(
    { default: initialMs, help },
    { placeholder: 'DURATION', parse: (given) => orParseError(parseGoDuration(given)), render: renderGoDuration },
  )

const orParseError = <T>(value: T | undefined): Result<T, string> =>
  value === undefined ? err('parse error') : ok(value)

const list = (
  initial: readonly string[],
  help: string,
  problemWith: (items: readonly string[]) => string | undefined,
): Flag<readonly string[]> =>
  defineFlag(
    { default: initial, help },
    {
      placeholder: 'A,B,…',
      parse: (given) => {
        const items = given.split(',').map((one) => one.trim())
        const problem = problemWith(items)
        return problem === undefined ? ok(items.filter((one) => one !== '')) : err(problem)
      },
      render: (items) => items.join(','),
    },
  )

export const nameListFlag = (help: string): Flag<readonly string[]> => list([], help, () => undefined)

export const urlListFlag = (initial: readonly string[], help: string): Flag<readonly string[]> =>
  list(initial, help, findUrlProblem)

/** A list of URLs that may include Unix sockets. etcd 2.3 has no sockets; the syntax is that of our other daemons. */
export const listenUrlsFlag = (initial: readonly string[], help: string): Flag<readonly string[]> =>
  list(initial, help, (items) => {
    const isUnix = (url: string): boolean => url.startsWith('unix:')
    return socketsProblem(items.filter(isUnix)) ?? findUrlProblem(items.filter((url) => !isUnix(url)))
  })

function socketsProblem(sockets: readonly string[]): string | undefined {
  for (const url of sockets) {
    const address = parseListenAddress(url)
    if (!address.ok) return `${address.error.reason}: ${url}`
  }
  return undefined
}
