/** The global flags of the v3 commands. Each is also a variable, such as `ETCDCTL_ENDPOINTS`. */
import { booleanFlag, type FlagValues, listFlag, stringFlag } from '@cluster/cli'
import { goDurationFlag } from '../flags.ts'

export const defaultEndpoint = '127.0.0.1:2379'

export const v3Flags = {
  endpoints: listFlag({
    placeholder: 'URL,...',
    help: `Ask these members (default: the local socket, else ${defaultEndpoint})`,
  }),
  writeOut: stringFlag({
    short: 'w',
    isOutput: true,
    placeholder: 'FORM',
    default: 'simple',
    help: 'Output format: simple, json, fields, table or protobuf',
  }),
  hex: booleanFlag({ help: 'Print keys and values as \\x escapes' }),
  cacert: stringFlag({ placeholder: 'FILE', help: 'Trust servers certified by this authority' }),
  cert: stringFlag({ placeholder: 'FILE', help: 'Client certificate' }),
  key: stringFlag({ placeholder: 'FILE', help: 'Private key for --cert' }),
  insecureTransport: booleanFlag({ default: true, help: 'With =false, endpoints without a scheme use TLS' }),
  insecureSkipTlsVerify: booleanFlag({ help: 'Accept any certificate of a server' }),
  debug: booleanFlag({ help: 'Print each call and its failure on stderr, without keys, values or passwords' }),
  user: stringFlag({ placeholder: 'NAME[:PASSWORD]', help: 'Log in; asks for the password if it is missing' }),
  password: stringFlag({ placeholder: 'TEXT', help: 'The password of --user; prefer the variable ETCDCTL_PASSWORD' }),
  dialTimeout: goDurationFlag({ default: 2000, help: 'Wait at most this long for one connection' }),
  commandTimeout: goDurationFlag({ default: 5000, help: 'Wait at most this long for one call' }),
  keepaliveTime: goDurationFlag({ default: 10_000, help: 'Ping the server at this interval during long calls' }),
  keepaliveTimeout: goDurationFlag({ default: 6000, help: 'Wait at most this long for the answer to a ping' }),
}

export type V3Flags = FlagValues<typeof v3Flags>
