/** Listen addresses: a host and port, a unix socket, or a socket from systemd's socket activation. */
import { err, joinHostPort, ok, type Result } from '@cluster/prelude'

/** Where a server listens: a TCP port, a unix socket, or an inherited socket. See `parseListenAddress`. */
export type ListenAddress =
  /** Port 0 picks a free port. An IPv6 `host` has no brackets. */
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  /**
   * `mode` of the socket file; default 0o660. `as-directory` admits whoever can enter the socket's directory, if that is
   * closed to other users, and is the default mode otherwise.
   */
  | { readonly kind: 'unix'; readonly path: string; readonly mode?: number | 'as-directory' }
  /** The file descriptor of a socket that is already listening. */
  | { readonly kind: 'fd'; readonly fd: number }

/** Why `parseListenAddress` has rejected its input. `reason` is a text for the user. */
export type InvalidAddress = { readonly kind: 'invalid-address'; readonly input: string; readonly reason: string }

/** Reads `unix:///run/a.sock`, `/run/a.sock`, `fd://3`, `tcp://HOST:PORT`, `HOST:PORT`, `[::1]:PORT`. */
export function parseListenAddress(input: string): Result<ListenAddress, InvalidAddress> {
  const invalid = (reason: string) => err({ kind: 'invalid-address', input, reason } as const)
  const [, scheme = '', rest = ''] = /^(?:([a-z]+):\/\/)?(.*)$/s.exec(input) ?? []
  if (scheme === 'unix' || (scheme === '' && rest.startsWith('/'))) {
    if (!rest.startsWith('/')) return invalid('the path of a unix socket is absolute: unix:///run/NAME.sock')
    // The size of the kernel's sun_path, without the terminating NUL.
    if (new TextEncoder().encode(rest).length > 107) return invalid('the path of a unix socket has at most 107 bytes')
    return ok({ kind: 'unix', path: rest })
  }
  if (scheme === 'fd') {
    return /^\d{1,6}$/.test(rest) ? ok({ kind: 'fd', fd: Number(rest) }) : invalid('expected fd://NUMBER')
  }
  if (scheme !== '' && scheme !== 'tcp') return invalid(`unknown scheme ${scheme}; known are tcp, unix and fd`)
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:[\]]*)):(\d{1,5})$/.exec(rest) ?? []
  const host = bracketed ?? plain
  if (host === undefined || port === undefined) return invalid('expected HOST:PORT, [ADDRESS]:PORT or unix:///PATH')
  if (Number(port) > 65_535) return invalid(`port ${port} is above 65535`)
  return ok({ kind: 'tcp', host: host === '' ? '0.0.0.0' : host, port: Number(port) })
}

/** The address in the form that `parseListenAddress` reads. */
export function renderListenAddress(address: ListenAddress): string {
  switch (address.kind) {
    case 'tcp':
      return `tcp://${joinHostPort(address.host, address.port)}`
    case 'unix':
      return `unix://${address.path}`
    case 'fd':
      return `fd://${address.fd}`
    default:
      return address satisfies never
  }
}

/**
 * Whether only local clients can connect: a unix socket or a loopback address. False for an inherited socket, whose
 * address is unknown.
 */
export function isLocalOnly(address: ListenAddress): boolean {
  if (address.kind === 'unix') return true
  if (address.kind === 'fd') return false
  return address.host === 'localhost' || address.host === '::1' || /^(::ffff:)?127(\.\d{1,3}){3}$/.test(address.host)
}

/** The host of a URL as sockets and certificates need it: an IPv6 address has no brackets. */
export const urlHostname = (url: string | URL): string => new URL(url).hostname.replace(/^\[(.*)\]$/, '$1')

/**
 * The sockets from systemd's socket activation (`LISTEN_FDS`, see sd_listen_fds(3)), with their names if they have any.
 * Empty if the variables are meant for another process.
 */
export function socketActivationSockets(
  environment: Readonly<Record<string, string | undefined>>,
  processId: number,
): readonly (ListenAddress & { readonly kind: 'fd'; readonly name?: string })[] {
  const { LISTEN_PID: pid, LISTEN_FDS: count, LISTEN_FDNAMES: names } = environment
  if (pid !== String(processId) || count === undefined || !/^\d{1,4}$/.test(count)) return []
  const byPosition = names === undefined ? [] : names.split(':')
  return Array.from({ length: Number(count) }, (_, at) => {
    const name = byPosition[at]
    return name === undefined ? { kind: 'fd', fd: 3 + at } : { kind: 'fd', fd: 3 + at, name }
  })
}
