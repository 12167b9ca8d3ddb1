/**
 * How the system's ssh is called: for commands on machines, for shells, and for the way to a far cluster. Source:
 * docs/rules/fleet.md §10.4.
 */
import type { Context } from '../context.ts'

export type SshOptions = {
  readonly port?: number
  /** In the place of `--ssh-username`. */
  readonly user?: string | undefined
  /** Whether the person may be asked for a password, and whether to believe an unknown machine. */
  readonly mayAsk?: boolean
  readonly forwardsAgent?: boolean
  /** Whether `--tunnel` is heeded; the way to the tunnel's own machine is direct. */
  readonly isDirect?: boolean
}

/** The words of a call up to the address; what is run there follows. */
export function sshCall(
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
          // The original cannot read hashed names, and may use the same file.
          ...(mayAsk ? option('HashKnownHosts=no') : []),
          // fleet's own file first, where new keys go; then the one that ssh itself keeps.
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

/** Where keys of machines are kept. */
export const knownHostsFile = ({ settings, host }: Pick<Context, 'settings' | 'host'>): string =>
  settings.knownHostsFile.replace(/^~(?=\/|$)/, host.homeFolder)

/** The parts of `--tunnel`: `[USER@]HOST[:PORT]`. */
export function tunnelPlace(text: string): {
  readonly user: string | undefined
  readonly address: string
  readonly port: number
} {
  const [, user, tunnel = text] = /^(.+)@(.*)$/.exec(text) ?? []
  // An IPv6 address has a port only behind brackets.
  const [, address = tunnel, port = '22'] = /^\[(.*)\](?::(\d+))?$/.exec(tunnel) ?? /^([^:]*):(\d+)$/.exec(tunnel) ?? []
  return { user, address, port: Number(port) }
}

/** The same person, keys and checks on the way through the tunnel's machine. */
function proxyCommand(context: Pick<Context, 'settings' | 'host'>, tunnel: string, mayAsk: boolean): string {
  const { user, address, port } = tunnelPlace(tunnel)
  const [program, ...words] = sshCall(context, address, { user, port, mayAsk, isDirect: true })
  return [program, '-W', '[%h]:%p', ...words].map(shellQuoted).join(' ')
}

/** A word that a shell leaves as it is. */
export const shellQuoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
