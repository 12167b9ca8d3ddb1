/** Reads the whole network state. It uses short-lived processes, which cannot have stale interface indexes. */

import type { NetworkState, RouteLookup } from '@cluster/net-state'
import { isAddress } from '@cluster/net-state'
import { LinuxNetError, networkReadError, permissionHint } from './errors.ts'
import { parseAddressShow, parseFdbShow, parseNeighbourShow, parseRouteGet, parseRouteShow } from './parse-ip.ts'
import { type ProgramExecOptions, type RunProgramOptions, runProgram } from './run-program.ts'

export type ObserveOptions = {
  /** Also read the IPv6 routes. */
  readonly ipv6?: boolean
  /** Also read the FDB entries. Default true. */
  readonly forwarding?: boolean
  readonly signal?: AbortSignal | undefined
}

/**
 * Reads all links, addresses, routes of the main table, permanent neighbours and, optionally, FDB entries, which need
 * an extra process.
 * @throws LinuxNetError `linux-net/program-missing`, `linux-net/no-permission`, `linux-net/observation`,
 *   `linux-net/timeout`
 */
export async function observeNetwork(
  host: ProgramExecOptions,
  { ipv6 = false, forwarding = true, signal }: ObserveOptions = {},
): Promise<NetworkState> {
  const [general, entries, routes6] = await Promise.all([
    look(['ip', '-N', '-d', '-json', '-batch', '-'], host, {
      input: 'address show\nneighbour show nud permanent\nroute show table main\n',
      signal,
    }),
    forwarding ? look(['bridge', '-json', 'fdb', 'show'], host, { signal }) : '',
    ipv6 ? look(['ip', '-N', '-6', '-json', 'route', 'show', 'table', 'main'], host, { signal }) : '',
  ])
  const [addresses = '', neighbours = '', routes = ''] = general.split('\n').filter((line) => line !== '')
  return {
    ...parseAddressShow(addresses),
    routes: [...parseRouteShow(routes, 4), ...parseRouteShow(routes6, 6)],
    neighbours: parseNeighbourShow(neighbours),
    forwarding: parseFdbShow(entries),
  }
}

/** The result of `ip route get`; `undefined` if there is no route, or the text is not an address. */
export async function lookUpRoute(host: ProgramExecOptions, address: string): Promise<RouteLookup | undefined> {
  if (!isAddress(address)) return undefined
  const { status, stdout } = await runProgram(['ip', '-N', '-json', 'route', 'get', address], host)
  return status === 0 ? parseRouteGet(stdout) : undefined
}

async function look(words: readonly string[], host: ProgramExecOptions, options: RunProgramOptions): Promise<string> {
  const { status, stdout, stderr } = await runProgram(words, host, options)
  if (status === 0) return stdout
  const message = `${words.join(' ')} failed with ${status}: ${stderr.trim()}`
  if (!/operation not permitted|permission denied/i.test(stderr)) throw networkReadError(message)
  throw new LinuxNetError('linux-net/no-permission', message, { hint: permissionHint })
}
