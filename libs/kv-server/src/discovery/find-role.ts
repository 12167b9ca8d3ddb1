/**
 * Decides at start whether the process is a member or a proxy, and of which cluster. The data directory takes
 * precedence over the settings. Rules: docs/rules/etcd-v2.md §5.1 to §5.5.
 */
import { join } from 'node:path'
import { type ClientTls, createHttpClient, withHttpProxy } from '@cluster/http'
import { type Logger, silentLogger, systemClock } from '@cluster/prelude'
import type { MemberSettings } from '../bootstrap.ts'
import { KvServerError } from '../errors.ts'
import { fetchClusterToJoin } from '../join-cluster.ts'
import { discoverBySrv, findOwnSrvPeerUrl, systemDns } from './by-srv.ts'
import { discoverByToken, discoveryFailedError, type TokenDiscoveryResult } from './by-token.ts'
import { hasProxyDirectory, hasRaftLog, readClusterFile, writeClusterFile } from './cluster-files.ts'

/** The source of the initial member list. */
export type InitialClusterSource =
  /** The peer URLs of each member. */
  | { readonly kind: 'list'; readonly members: readonly (readonly string[])[] }
  | { readonly kind: 'srv'; readonly domain: string }
  | {
      readonly kind: 'token'
      readonly url: string
      /** The HTTP proxy for requests to the registry: `http://HOST:PORT`. */
      readonly webProxyUrl?: string | undefined
      readonly whenFull: 'proxy' | 'exit'
    }

/** The options of `decideMemberOrProxy`: this machine's name and peer URLs, and how it finds the other members. */
export type MemberOrProxyOptions = {
  /** The data directory. Its parent must exist. */
  readonly directory: string
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly source: InitialClusterSource
  /** `join`: the cluster runs, and this member was added to it. */
  readonly intent: 'found' | 'join' | 'proxy'
  readonly peerTls?: ClientTls | undefined
  readonly log?: Logger | undefined
  /** Aborts the wait for the other members. */
  readonly signal: AbortSignal
}

/** The result of `decideMemberOrProxy`: the role of this process, with the settings to open it. */
export type MemberOrProxyRole =
  /** Run as a member; `member` holds the settings for `openServer`. */
  | { readonly kind: 'member'; readonly member: Partial<MemberSettings> }
  /** Run as a proxy; `peerUrls` is passed to `openProxy`. */
  | { readonly kind: 'proxy'; readonly peerUrls: readonly string[] }

/** @throws KvServerError `kv-server/data-directory`, `kv-server/discovery-failed`, and if the join fails */
export async function decideMemberOrProxy(options: MemberOrProxyOptions): Promise<MemberOrProxyRole> {
  const { directory, source, intent, log = silentLogger } = options
  if (hasRaftLog(directory)) return memberAgain(options)
  const remembered = readClusterFile(directory, 'proxy/cluster')?.PeerURLs
  if (Array.isArray(remembered) && remembered.length > 0) {
    log.info(`proxy: using peer urls from cluster file ${join(directory, 'proxy/cluster')}`)
    if (intent !== 'proxy') log.warn('this data directory belongs to a proxy; to start a member, empty it')
    return { kind: 'proxy', peerUrls: remembered }
  }
  const { founders, isFounder } = await discover(options)
  if (intent === 'proxy') return { kind: 'proxy', peerUrls: founders.flat() }
  if (intent === 'found' && !isFounder && source.kind === 'token') {
    if (source.whenFull === 'exit') {
      throw discoveryFailedError('discovery: cluster is full', 'use kvctl member add, or --discovery-fallback proxy')
    }
    log.info('discovery cluster full, falling back to proxy')
    return { kind: 'proxy', peerUrls: founders.flat() }
  }
  // Member IDs are derived from URLs, so each founding member must use the URL by which the others know it.
  const isRenamed = source.kind === 'srv' && intent === 'found'
  const peerUrls = isRenamed ? [await findOwnSrvPeerUrl(founders.flat(), options, systemDns)] : options.peerUrls
  if (source.kind !== 'list') {
    const all = intent === 'join' ? [...founders, peerUrls] : founders
    writeClusterFile(directory, '.discovery', { ...readClusterFile(directory, '.discovery'), founders: all })
  }
  if (intent === 'found') return { kind: 'member', member: { peerUrls, founders, ...tokenOf(source) } }
  await using client = createHttpClient({ tls: options.peerTls })
  const others = founders.flat().filter((url) => !peerUrls.includes(url))
  return { kind: 'member', member: { peerUrls, joins: await fetchClusterToJoin({ peerUrls, others, client }) } }
}

const tokenOf = (source: InitialClusterSource) => (source.kind === 'token' ? { clusterToken: source.url } : {})

function memberAgain(options: MemberOrProxyOptions): MemberOrProxyRole {
  const { directory, peerUrls, source, intent, log = silentLogger } = options
  if (hasProxyDirectory(directory)) {
    throw new KvServerError('kv-server/data-directory', 'invalid datadir. Both member and proxy directories exist.', {
      hint: `to start the member, delete ${join(directory, 'proxy')}`,
    })
  }
  if (intent === 'proxy') {
    throw new KvServerError('kv-server/data-directory', `${directory} holds the data of a member`, {
      hint: 'give the proxy a data directory of its own, or leave --proxy out',
    })
  }
  if (source.kind === 'token') log.warn('discovery token ignored since a cluster has already been initialized')
  // After a crash the log may still be empty. Without the initial member list, this member would start a new cluster.
  const founders = source.kind === 'list' ? source.members : readClusterFile(directory, '.discovery')?.founders
  return { kind: 'member', member: { peerUrls, founders, ...tokenOf(source) } }
}

async function discover(options: MemberOrProxyOptions): Promise<TokenDiscoveryResult> {
  const { directory, name, peerUrls, source, intent, log = silentLogger, signal } = options
  if (source.kind === 'list') return { founders: source.members, isFounder: true }
  if (source.kind === 'srv') {
    return { founders: (await discoverBySrv(source.domain, systemDns)).map((url) => [url]), isFounder: true }
  }
  const candidate = {
    name,
    peerUrls,
    registeredAs: readClusterFile(directory, '.discovery')?.registeredAs,
    onRegister: (registeredAs: string) => writeClusterFile(directory, '.discovery', { registeredAs }),
  }
  await using client = createHttpClient()
  return await discoverByToken({
    url: source.url,
    candidate: intent === 'found' ? candidate : undefined,
    client: source.webProxyUrl === undefined ? client : withHttpProxy(client, source.webProxyUrl),
    clock: systemClock,
    log,
    signal,
  })
}
