/**
 * Builds command lines for the system's ssh: for remote commands, shells and `--tunnel`. Source: docs/rules/fleet.md
 * §10.4.
 */
import type { Context } from '../context.ts'

export type SshOptions = {
  readonly port?: number
  /** Overrides `--ssh-username`. */
  readonly user?: string | undefined
  /** Whether ssh may prompt for a password, or to accept an unknown host key. */
  readonly mayAsk?: boolean
  readonly forwardsAgent?: boolean
  /** Ignore `--tunnel`. Set for the connection to the jump host itself. */
  readonly isDirect?: boolean
}

/** The ssh command line up to and including the address. The caller appends the remote command. */
export function sshCommandLine(
  { settings, host }: Pick<Context, 'settings' | 'host'>,
  address: string,
  { port = 22, user = settings.sshUsername, mayAsk = false, forwardsAgent = false, isDirect = false }: SshOptions = {},
): readonly [string, ...string[]] {
  const tunnel = isDirect ? '' : settings.tunnel
  const option = (text: string): readonly string[] => ['-o', text]
  return [
    'ssh',
    ...(mayAsk ? [] : option('BatchMode=yes')),
    ...option(`ConnectTimeout=${Math.max(1, Math.ceil(settings.sshTimeout))}`),
    ...(settings.strictHostKeyChecking
      ? [
          ...option(`StrictHostKeyChecking=${mayAsk ? 'ask' : 'yes'}`),
          // The original fleetctl may share this file, and cannot read hashed host names.
          ...(mayAsk ? option('HashKnownHosts=no') : []),
          // ssh adds new keys to the first file, which is fleetctl's. The user's own known_hosts is read, too.
          ...option(`UserKnownHostsFile="${knownHostsFile({ settings, host })}" "${host.homeFolder}/.ssh/known_hosts"`),
        ]
      : [
          ...option('StrictHostKeyChecking=no'),
          ...option('UserKnownHostsFile=/dev/null'),
          ...option('LogLevel=ERROR'),
        ]),
    ...(tunnel === '' ? [] : option(`ProxyCommand=${proxyCommand({ settings, host }, tunnel, mayAsk)}`)),
    ...(forwardsAgent ? ['-A'] : []),
    ...(port === 22 ? [] : ['-p', String(port)]),
    '-l',
    user,
    '--',
    address,
  ]
}

/** The path of `--known-hosts-file`, with `~` expanded. */
export const knownHostsFile = ({ settings, host }: Pick<Context, 'settings' | 'host'>): string =>
  settings.knownHostsFile.replace(/^~(?=\/|$)/, host.homeFolder)

/** Parses `--tunnel`: `[USER@]HOST[:PORT]`. */
export function parseTunnel(text: string): {
  readonly user: string | undefined
  readonly address: string
  readonly port: number
} {
  const [, user, tunnel = text] = /^(.+)@(.*)$/.exec(text) ?? []
  // An IPv6 address needs brackets to be followed by a port.
  const [, address = tunnel, port = '22'] = /^\[(.*)\](?::(\d+))?$/.exec(tunnel) ?? /^([^:]*):(\d+)$/.exec(tunnel) ?? []
  return { user, address, port: Number(port) }
}

/** The `ProxyCommand` that connects through the jump host, with the same host key settings. */
function proxyCommand(context: Pick<Context, 'settings' | 'host'>, tunnel: string, mayAsk: boolean): string {
  const { user, address, port } = parseTunnel(tunnel)
  const [program, ...words] = sshCommandLine(context, address, { user, port, mayAsk, isDirect: true })
  return [program, '-W', '[%h]:%p', ...words].map(shellQuoted).join(' ')
}

/** Quotes an argument for a POSIX shell, if necessary. */
export const shellQuoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
