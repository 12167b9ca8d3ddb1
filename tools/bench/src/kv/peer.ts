/** The two servers that are measured: Debian's etcd 3.4 with its v2 API, and ours; same flags, same disk. */
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  etcdCommand,
  kvdCommand,
  type ServerProcess,
  startCluster,
  startServer,
} from '@cluster/conformance/server-process'
import { ensureDirectory } from '@cluster/fs'
import { createAuthority, createKey, issueCertificate, renderKey } from '@cluster/pki'
import { freePort } from '@cluster/testing/support/free-port'
import type { LoadTarget } from './load.ts'

export type ServerName = 'etcd' | 'baseline' | 'kvd'

export type BenchServer = {
  readonly name: ServerName
  readonly pid: number
  readonly target: LoadTarget
  /** Client URLs of the other members. */
  readonly followerUrls: readonly string[]
  /** Sends SIGTERM, and waits for the process to exit. */
  readonly stop: () => Promise<void>
}

export type ServerCommand = {
  readonly name: ServerName
  readonly command: readonly string[]
  /** Whether clients connect over TLS. */
  readonly isSecure: boolean
  /** The cluster size. With several members, the clients connect to the leader. */
  readonly members: number
}

/** Starts kvd by its header, as users do, so that its flags for Node apply. The header finds this Node in PATH. */
export const launchedKvd = (root: string): readonly string[] => [
  'env',
  `PATH=${dirname(process.execPath)}:${process.env['PATH']}`,
  ...kvdCommand(root).slice(1),
]

/**
 * The commands that start both servers, the reference first.
 *
 * @param root the repository root
 * @param baseline the root of another built checkout, whose kvd takes the place of etcd
 */
export const serverCommands = (
  root: string,
  how: Pick<ServerCommand, 'isSecure' | 'members'>,
  baseline?: string,
): readonly ServerCommand[] => [
  baseline === undefined
    ? { ...how, name: 'etcd', command: etcdCommand }
    : { ...how, name: 'baseline', command: launchedKvd(baseline) },
  { ...how, name: 'kvd', command: launchedKvd(root) },
]

/** A small key that benchmarks read or write to check that the server responds. */
export const probeKey = '/bench-probe'

/** Starts a server on a new or existing data directory below `folder`, and waits until it accepts writes. */
export async function startBenchServer(
  { name, command, isSecure, members }: ServerCommand,
  folder: string,
): Promise<BenchServer> {
  if (members > 1) return startCluster(members, { command, folder }).then((servers) => leaderAsPeer(name, servers))
  const secure = isSecure ? await secureListener(folder) : undefined
  const { pid, host, port, clientUrl, stop } = await startServer({ command, folder, ...secure?.options })
  await (await fetch(`${clientUrl}/v2/keys${probeKey}`, { method: 'PUT' })).text()
  return { name, pid, target: secure?.target ?? { host, port }, followerUrls: [], stop }
}

async function leaderAsPeer(name: ServerName, servers: readonly ServerProcess[]): Promise<BenchServer> {
  const stop = async (): Promise<void> => void (await Promise.all(servers.map((server) => server.stop())))
  const [first] = servers
  const leader = await (await fetch(`${first?.clientUrl}/v2/members/leader`)).text()
  const found = servers.find(({ clientUrl }) => leader.includes(`"${clientUrl}"`))
  if (found === undefined) {
    await stop()
    throw new Error(`${name} has no leader: ${leader}`)
  }
  const { pid, host, port, clientUrl } = found
  await (await fetch(`${clientUrl}/v2/keys${probeKey}`, { method: 'PUT' })).text()
  const followerUrls = servers.map((server) => server.clientUrl).filter((url) => url !== clientUrl)
  return { name, pid, target: { host, port }, followerUrls, stop }
}

/** Issues a certificate, and returns the server options and the client target for an additional TLS port. */
export async function secureListener(folder: string) {
  const [authority, key, port] = [await createAuthority({ subject: 'bench' }), await createKey(), await freePort()]
  const certificate = await issueCertificate(authority, {
    profile: 'server',
    subject: 'bench',
    key,
    names: ['127.0.0.1'],
  })
  ensureDirectory(folder)
  const [certFile, keyFile] = [join(folder, 'server.crt'), join(folder, 'server.key')]
  writeFileSync(certFile, certificate.pem)
  writeFileSync(keyFile, renderKey(key), { mode: 0o600 })
  return {
    options: { alsoListen: [`https://127.0.0.1:${port}`], flags: ['--cert-file', certFile, '--key-file', keyFile] },
    target: { host: '127.0.0.1', port, ca: authority.certificate.pem },
  }
}
