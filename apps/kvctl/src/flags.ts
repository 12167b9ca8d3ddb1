/**
 * The global flags, and the flags that several commands share. Numbers and durations are parsed as Go parses them.
 *
 * @see docs/rules/etcd-v2.md §7.1, §7.2
 */

import {
  booleanFlag,
  choiceFlag,
  defineFlag,
  type Flag,
  type FlagOptions,
  type FlagValues,
  stringFlag,
  toFlagParseResult,
} from '@cluster/cli'
import { parseGoDuration, parseGoInteger, renderGoDuration } from '@cluster/go-text'

/** A signed 64-bit integer in Go's syntax: `010` is 8, `0x10` is 16. */
export const goIntegerFlag = (options: FlagOptions<bigint>): Flag<bigint> =>
  defineFlag(
    { default: 0n, ...options },
    { placeholder: 'N', parse: (text) => toFlagParseResult(parseGoInteger(text), 'a whole number'), render: String },
  )

/** A duration in milliseconds. Unlike `durationFlag`, it may be negative, as in etcdctl. */
export const goDurationFlag = (options: FlagOptions<number>): Flag<number> =>
  defineFlag(
    { default: 0, ...options },
    {
      placeholder: 'TIME',
      parse: (text) => toFlagParseResult(parseGoDuration(text), 'a duration such as 5s or 1m30s'),
      render: renderGoDuration,
    },
  )

/** Used if neither a flag nor a variable names an endpoint, and the local store has no socket. */
export const defaultEndpoints = 'http://127.0.0.1:2379,http://127.0.0.1:4001'

/** The global flags. etcdctl accepts them only before the command; kvctl accepts them anywhere. */
export const globalFlags = {
  debug: booleanFlag({ help: 'Print every request as a curl command' }),
  noSync: booleanFlag({ help: 'Use only the given endpoints' }),
  output: stringFlag({
    short: 'o',
    placeholder: 'FORM',
    default: 'simple',
    help: 'Output format: simple, extended or json',
  }),
  discoverySrv: stringFlag({
    short: 'D',
    placeholder: 'DOMAIN',
    help: 'Find the endpoints in the SRV records of this domain',
  }),
  peers: stringFlag({ short: 'C', placeholder: 'URL', help: 'DEPRECATED: use --endpoints', hidden: true }),
  endpoint: stringFlag({ placeholder: 'URL', help: 'DEPRECATED: use --endpoints', hidden: true }),
  endpoints: stringFlag({
    placeholder: 'URL,...',
    help: `Ask these members (default: the local socket, else ${defaultEndpoints})`,
  }),
  certFile: stringFlag({ placeholder: 'FILE', help: 'Client certificate' }),
  keyFile: stringFlag({ placeholder: 'FILE', help: 'Private key for --cert-file' }),
  caFile: stringFlag({ placeholder: 'FILE', help: 'Trust servers certified by this authority' }),
  crlFile: stringFlag({ placeholder: 'FILE', help: 'Refuse servers on this revocation list' }),
  username: stringFlag({
    short: 'u',
    placeholder: 'NAME[:PASSWORD]',
    help: 'Log in; asks for the password if it is missing',
  }),
  timeout: goDurationFlag({ default: 1000, help: 'Wait at most this long for one endpoint' }),
  totalTimeout: goDurationFlag({ default: 5000, help: 'Wait at most this long for the whole command' }),
}

export type GlobalFlags = FlagValues<typeof globalFlags>

export const afterIndexFlag = goIntegerFlag({ help: 'Begin with the first change after this index' })
export const recursiveFlag = booleanFlag({ short: 'r', help: 'Also watch everything below the key' })
export const reportFormatFlag = choiceFlag({
  choices: ['simple', 'json'],
  default: 'simple',
  placeholder: 'FORM',
  help: 'Output format: simple or json',
})
