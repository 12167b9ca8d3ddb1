/** Gives `fleetctl doctor` read-only access to this machine's files, programs and network. */

import { execFile } from 'node:child_process'
import { lookup, Resolver } from 'node:dns/promises'
import { readFile, statfs } from 'node:fs/promises'
import { hostname } from 'node:os'
import { findInterfaceToward, hasHostAddress, isInSubnetOf, listInterfaceAddresses, nodeCommand } from '@cluster/daemon'
import { nameServerAddress, nameServerName, statusName } from '@cluster/dns'
import {
  connectFleet,
  defaultConfigFile,
  defaultEndpoint,
  type FleetClient,
  findBrokenTunnels,
} from '@cluster/fleet-api'
import { type ClientTls, createHttpClient, type FetchRequest, getHeader } from '@cluster/http'
import { findLocalStoreEndpoint, parseSavedMembers, resolveEndpoint } from '@cluster/kv-client/internal'
import type { Clock, Handle } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude'
import { checkTrustDirectory, readJoinedAddress, resolveTrustDirectoryPaths } from '@cluster/trust'
import type { HostProbe } from '../doctor/host-probe.ts'
import { parseFleetConf } from '../fleet-conf.ts'

/** The options of `createLocalHostProbe`. */
export type LocalProbeOptions = {
  /** Opens a client of this machine's fleetd, which the probe closes. Default: the one of its socket. */
  readonly openFleet?: (() => Promise<FleetClient & Handle>) | undefined
  readonly clock?: Clock | undefined
  readonly signal?: AbortSignal | undefined
}

const orUndefined = <T>(promise: Promise<T>): Promise<T | undefined> => promise.catch(() => undefined)

const asError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)))

async function withFleet<T>({ openFleet }: LocalProbeOptions, ask: (fleet: FleetClient) => Promise<T>): Promise<T> {
  await using fleet = (await openFleet?.()) ?? connectFleet({ endpoint: defaultEndpoint })
  return await ask(fleet)
}

/** Whether a name server answers in the network namespace of a process. */
export const resolvesInContainer: HostProbe['resolvesInContainer'] = (pid, server) =>
  new Promise((resolve) => {
    const script = `const resolver = new dns.promises.Resolver({ timeout: 2000, tries: 1 })
        resolver.setServers([process.argv[1]]); resolver.resolve4('${nameServerName}')`
    const args = ['--target', pid, '--net', ...nodeCommand(), '-e', script, '--', server]
    execFile('nsenter', args, { timeout: 20_000 }, (error) => resolve(error === null))
  })

/** Creates a probe of the local machine. */
export const createLocalHostProbe = (options: LocalProbeOptions = {}): HostProbe => ({
  hostName: hostname(),
  isRoot: process.getuid?.() === 0,
  read: (path) => orUndefined(readFile(path, 'utf8')),
  run: (program, ...args) =>
    new Promise((resolve) => {
      // Accept output despite an exit code: `systemctl is-system-running` prints "degraded" and exits with 1.
      execFile(program, args, { timeout: 5000 }, (error, stdout) =>
        resolve(error !== null && stdout === '' ? undefined : stdout),
      )
    }),
  addressesOf: async (name) => ((await orUndefined(lookup(name, { all: true }))) ?? []).map(({ address }) => address),
  askNameServer: () => {
    // The server takes up to two seconds to test its upstream servers.
    const resolver = new Resolver({ timeout: 4000, tries: 1 })
    resolver.setServers([nameServerAddress])
    return orUndefined(resolver.resolveTxt(statusName).then(([strings = []]) => JSON.parse(strings.join(''))))
  },
  resolvesInContainer,
  freeBytes: async (path) => {
    const found = await orUndefined(statfs(path))
    return found && found.bavail * found.bsize
  },
  ask: (url, tls) => sendGet({ url }, tls),
  askLocalStore: async () => {
    const endpoint = findLocalStoreEndpoint()
    return endpoint === undefined
      ? undefined
      : { endpoint, answer: await sendGet(resolveEndpoint(endpoint, '/health')) }
  },
  async joinedAddress(settings) {
    const [joined, all] = await Promise.all([readJoinedAddress(settings), listInterfaceAddresses()])
    if (joined === undefined) return undefined
    const own = all.find(({ address }) => address === joined.address)
    return {
      ...joined,
      isHeld: await hasHostAddress(joined.address),
      isInSubnet: (other) => own === undefined || isInSubnetOf(own, other),
      isRoutedAlike: async (other) => own === undefined || (await findInterfaceToward(other, all)) === own.device,
    }
  },
  async publishedAddresses() {
    const machines = await orUndefined(withFleet(options, (fleet) => fleet.listMachines(options.signal)))
    const ownId = await readOwnId()
    return (machines ?? []).flatMap(({ id, hostName, primaryIp }) =>
      primaryIp === '' ? [] : { name: hostName ?? id, address: primaryIp, isLocal: id === ownId },
    )
  },
  async brokenTunnels() {
    const machines = (await orUndefined(withFleet(options, (fleet) => fleet.listKnownMachines(options.signal)))) ?? []
    const ownId = await readOwnId()
    const nameOf = (id: string): string => machines.find((machine) => machine.id === id)?.hostName ?? id
    return findBrokenTunnels(machines)
      .filter(({ from, to }) => from === ownId || to === ownId)
      .map((tunnel) => ({ ...tunnel, from: nameOf(tunnel.from), to: nameOf(tunnel.to) }))
  },
  parseConfig: parseFleetConf,
  parseSavedMembers,
  trustFilesIn: resolveTrustDirectoryPaths,
  checkTrustFiles: (directory, isMember) =>
    checkTrustDirectory(resolveTrustDirectoryPaths(directory), {
      isMember,
      nowMs: (options.clock ?? systemClock).nowMs(),
    }),
  ownStoreProblem: async () =>
    (await orUndefined(withFleet(options, (fleet) => fleet.store(options.signal))))?.localProblem,
  askFleetd: () =>
    withFleet(options, async (fleet) => (await fleet.listMachines(options.signal)).length).catch(asError),
  peerUrls: async () => {
    const store = await orUndefined(withFleet(options, (fleet) => fleet.store(options.signal)))
    return store?.members.flatMap((member) => member.peerUrls)
  },
})

async function sendGet(request: FetchRequest, tls?: ClientTls): ReturnType<HostProbe['ask']> {
  await using client = createHttpClient({ tls })
  try {
    const response = await client.fetch({ ...request, timeToHeadersMs: 3000 })
    response.discard()
    const aheadMs = Date.parse(getHeader(response.headers, 'date') ?? '') - Date.now() || 0
    return { status: response.status, aheadMs }
  } catch (error) {
    return asError(error)
  }
}

async function readOwnId(): Promise<string | undefined> {
  const setting = parseFleetConf((await orUndefined(readFile(defaultConfigFile, 'utf8'))) ?? '')
  return setting('machine_id') || (await orUndefined(readFile('/etc/machine-id', 'utf8')))?.trim()
}
