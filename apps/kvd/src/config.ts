/** Validates the flags and builds the configuration. Rules and messages: docs/rules/etcd-v2.md §5.1, §6. Pure. */

import { flagName } from '@cluster/cli'
import type { InitialClusterSource, MemberOrProxyOptions, ProxySettings } from '@cluster/kv-server/internal'
import {
  findInitialClusterProblem,
  findUrlProblem,
  type InitialPeer,
  parseInitialCluster,
  peerUrlsByMember,
} from '@cluster/kv-server/internal'
import { err, ok } from '@cluster/prelude'
import { flags as flagTable } from './flag-table.ts'
import type { KvdFlagValues } from './flags.ts'
import { parseTlsProtocol } from './tls-config.ts'
import { parseAuthToken, parseV3Flags } from './v3-config.ts'

export const logFormats = ['etcd', 'text', 'json', 'journal'] as const

const logLevels = ['debug', 'info', 'warn', 'error', 'panic', 'fatal']

export type KvdConfig = Extract<ReturnType<typeof parseKvdConfig>, { ok: true }>['value']

/**
 * Builds the configuration. An error is the REASON in `error verifying flags, REASON. See 'kvd --help'.`
 *
 * @param hasLog whether a data directory already has a log; the membership in the log overrides the flags
 */
export function parseKvdConfig(flags: KvdFlagValues, hasLog: (directory: string) => boolean) {
  const { values, sources } = flags
  const isGiven = (name: keyof KvdFlagValues['sources']): boolean => sources[name].kind !== 'default'
  const { name, heartbeatInterval, electionTimeout, listenClientHttpUrls } = values
  const listenClientUrls = [...values.listenClientUrls, ...listenClientHttpUrls]

  const dataDirectory = unlessEmpty(values.dataDir) ?? `${name}.etcd`
  const badChoice = choiceProblem(flags)
  if (badChoice !== undefined) return err(badChoice)
  const intent: MemberOrProxyOptions['intent'] =
    values.proxy !== 'off' ? 'proxy' : values.initialClusterState === 'existing' ? 'join' : 'found'
  const mayBeProxy = intent === 'proxy' || (values.discovery !== '' && values.discoveryFallback === 'proxy')
  if (5 * heartbeatInterval > electionTimeout) {
    return err(
      `-election-timeout[${electionTimeout}ms] should be at least as 5 times as -heartbeat-interval[${heartbeatInterval}ms]`,
    )
  }
  if (electionTimeout > 50_000) {
    return err(`-election-timeout[${electionTimeout}ms] is too long, and should be set less than 50000ms`)
  }
  if (isGiven('listenClientUrls') && !isGiven('advertiseClientUrls') && !mayBeProxy) {
    return err('-advertise-client-urls is required when -listen-client-urls is set explicitly')
  }
  if (values.listenClientUrls.length === 0) return err('-listen-client-urls names no URL')
  const shared = listenClientHttpUrls.find((url) => values.listenClientUrls.some((other) => isSameAddress(url, other)))
  if (shared !== undefined)
    return err(`-listen-client-http-urls: ${shared} needs a port that -listen-client-urls lacks`)
  if (values.localSocket !== '' && !values.localSocket.startsWith('/'))
    return err('-local-socket must be an absolute path')
  const peerUrls = [...values.initialAdvertisePeerUrls].sort()
  if (values.walDir !== '') {
    return err('-wal-dir cannot be used: the log is part of the data directory; leave the flag out, or move -data-dir')
  }
  const initial = isGiven('initialCluster')
    ? parseInitialCluster(values.initialCluster)
    : peerUrls.map((url) => [name, url] as const)
  const source = sourceOf(values, initial)
  const mustBeListed = source.kind === 'list' && intent !== 'proxy' && !hasLog(dataDirectory)
  const disagreement = mustBeListed ? findInitialClusterProblem(initial, name, peerUrls) : undefined
  if (disagreement !== undefined) return err(disagreement)
  const badUrl = findUrlProblem(initial.map(([, url]) => url))
  if (badUrl !== undefined) return err(`-initial-cluster: ${badUrl}`)

  const [certFile, keyFile, caFile] = [values.certFile, values.keyFile, values.caFile].map(unlessEmpty)
  const hasHttps = [...listenClientUrls, ...values.listenMetricsUrls].some((url) => url.startsWith('https:'))
  // No certificate was configured, so kvd generates one.
  const isAuto = values.autoTls && hasHttps && certFile === undefined && keyFile === undefined
  if (hasHttps && !isAuto && (certFile === undefined || keyFile === undefined)) {
    return err(
      listenClientUrls.some((url) => url.startsWith('https:'))
        ? 'an https URL in -listen-client-urls needs -cert-file and -key-file'
        : 'client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url',
    )
  }
  const trustedCaFile = unlessEmpty(values.trustedCaFile) ?? caFile
  // Since 3.4, etcd demands a certificate as soon as a CA is named.
  const isImplied = hasHttps && trustedCaFile !== undefined && !isGiven('clientCertAuth')
  const isClientCertRequired = values.clientCertAuth || caFile !== undefined || isImplied
  const allowedHostnames = values.clientCertAllowedHostname
  if (allowedHostnames.length > 0 && !(isClientCertRequired && hasHttps))
    return err('-client-cert-allowed-hostname needs -client-cert-auth and an https URL')
  if (isClientCertRequired && trustedCaFile === undefined) return err('-client-cert-auth needs -trusted-ca-file')
  const crlFile = unlessEmpty(values.clientCrlFile)
  if (crlFile !== undefined && !isClientCertRequired) return err('-client-crl-file needs -client-cert-auth')
  const mixed = listenClientUrls.find((url) => sharesPort(url, listenClientUrls))
  if (
    mixed !== undefined &&
    isClientCertRequired &&
    (!isImplied || crlFile !== undefined || allowedHostnames.length > 0)
  )
    return err(`client certificates cannot protect the port of ${mixed}, which serves http too: give http another port`)
  const isAlone = source.kind === 'list' && source.members.length < 2
  if (intent === 'join' && isAlone) {
    return err('-initial-cluster-state existing needs the other members in -initial-cluster')
  }
  // A single member opens its peer port only if the flag was given, which allows adding members later.
  const listenPeerUrls = intent !== 'proxy' && (!isAlone || isGiven('listenPeerUrls')) ? values.listenPeerUrls : []
  const isPeerAuthImplied =
    values.peerTrustedCaFile !== '' && !isGiven('peerClientCertAuth') && listenPeerUrls.some((url) => !isPlainHttp(url))
  const peerTls = {
    certFile: unlessEmpty(values.peerCertFile),
    keyFile: unlessEmpty(values.peerKeyFile),
    trustedCaFile: unlessEmpty(values.peerTrustedCaFile) ?? unlessEmpty(values.peerCaFile),
    isClientCertRequired: values.peerClientCertAuth || values.peerCaFile !== '' || isPeerAuthImplied,
    allowedCommonNames: values.peerCertAllowedCn,
    allowedHostnames: values.peerCertAllowedHostname,
    crlFile: unlessEmpty(values.peerCrlFile),
    isAuto: values.peerAutoTls && values.peerCertFile === '' && values.peerKeyFile === '',
  }
  if (peerTls.crlFile !== undefined && !peerTls.isClientCertRequired) {
    return err('-peer-crl-file needs -peer-client-cert-auth')
  }
  if (peerTls.allowedCommonNames.length + peerTls.allowedHostnames.length > 0 && !peerTls.isClientCertRequired) {
    return err('-peer-cert-allowed-cn and -peer-cert-allowed-hostname need -peer-client-cert-auth')
  }
  if ((values.peerClientCertFile === '') !== (values.peerClientKeyFile === ''))
    return err('-peer-client-cert-file and -peer-client-key-file must be given together')
  const tlsProtocol = parseTlsProtocol(values)
  if (!tlsProtocol.ok) return tlsProtocol
  const hasPeerHttps = listenPeerUrls.some((url) => url.startsWith('https:'))
  if (hasPeerHttps && !peerTls.isAuto && (!peerTls.certFile || !peerTls.keyFile)) {
    return err('an https URL in -listen-peer-urls needs -peer-cert-file and -peer-key-file')
  }
  if (peerTls.isClientCertRequired && listenPeerUrls.length > 0) {
    const plain = listenPeerUrls.find(isPlainHttp)
    if (plain !== undefined) {
      return err(`-peer-client-cert-auth cannot protect ${plain}: use https in -listen-peer-urls, or remove the flag`)
    }
    if (peerTls.trustedCaFile === undefined) return err('-peer-client-cert-auth needs -peer-trusted-ca-file')
  }
  const logFormat = logFormats.find((format) => format === values.logFormat)
  if (logFormat === undefined) {
    return err(`-log-format ${values.logFormat} must be one of ${logFormats.join(', ')}`)
  }
  if (!logLevels.includes(values.logLevel))
    return err(`-log-level ${values.logLevel} must be one of ${logLevels.join(', ')}`)
  const v3 = parseV3Flags(values)
  if (!v3.ok) return v3
  const { v2Deprecation } = values
  if (!['not-yet', 'write-only'].includes(v2Deprecation))
    return err(`-v2-deprecation ${v2Deprecation} must be not-yet or write-only`)
  if (v2Deprecation === 'write-only' && isGiven('enableV2') && values.enableV2)
    return err('--enable-v2 and --v2-deprecation=write-only are mutually exclusive')
  const jwt = parseAuthToken(values.authToken)
  if (!jwt.ok) return jwt

  const warnings = [
    ...(isGiven('dataDir') ? [] : [`no data-dir provided, using default data-dir ./${name}.etcd`]),
    ...unprotectedUrlWarnings('', listenClientUrls, { trustedCaFile, isClientCertRequired }),
    ...unprotectedUrlWarnings('peer-', listenPeerUrls, peerTls),
    ...unencryptedUrlWarnings('', listenClientUrls, values.autoTls ? 'auto-tls' : undefined),
    ...unencryptedUrlWarnings(
      'peer-',
      listenPeerUrls,
      peerTls.certFile ? 'cert-file' : values.peerAutoTls ? 'auto-tls' : undefined,
    ),
    ...listenClientUrls
      .filter(
        (url) =>
          url.startsWith('http:') &&
          !sharesPort(url, listenClientUrls) &&
          (certFile !== undefined || keyFile !== undefined),
      )
      .map(
        (url) => `The scheme of client url ${url} is HTTP while key/cert files are presented. Ignored key/cert files.`,
      ),
    ...Object.entries(sources)
      .flatMap(([one, { kind }]) => (kind === 'default' ? [] : [flagName(one)]))
      .filter((one) => intent !== 'proxy' && listenPeerUrls.length === 0 && onlyWithOthers.test(one))
      .map((one) => `-${one} has no effect on a single member`),
    ...(isOpenToAll(listenClientUrls, isClientCertRequired) ? [openClientUrlsWarning] : []),
    ...(isOpenToAll(listenPeerUrls, peerTls.isClientCertRequired) ? [openPeerUrlsWarning] : []),
    ...(intent === 'proxy' && isGiven('listenMetricsUrls') ? ['-listen-metrics-urls has no effect on a proxy'] : []),
    ...(values.enablePprof ? ['-enable-pprof has no effect: metrics are at /metrics'] : []),
  ]
  return ok({
    name,
    dataDirectory,
    snapshotCount: values.snapshotCount || flagTable.snapshotCount.default,
    /** Number of snapshots to keep; 0 keeps all. */
    snapshotsMax: values.maxSnapshots,
    heartbeatMs: heartbeatInterval || flagTable.heartbeatInterval.default,
    electionTimeoutMs: electionTimeout,
    listenClientUrls,
    localSocket: isBesideOtherStore(listenClientUrls, values.localSocket) ? undefined : unlessEmpty(values.localSocket),
    advertiseClientUrls: values.advertiseClientUrls,
    peerUrls,
    clusterToken: values.initialClusterToken,
    source,
    intent,
    /** Also used by a would-be member that falls back to a proxy because discovery found the cluster full. */
    proxy: {
      isReadOnly: values.proxy === 'readonly',
      failureWaitMs: values.proxyFailureWait,
      refreshMs: values.proxyRefreshInterval,
      dialTimeoutMs: values.proxyDialTimeout,
      writeTimeoutMs: values.proxyWriteTimeout,
      readTimeoutMs: values.proxyReadTimeout,
    } satisfies ProxySettings,
    /** Where to listen for other members; empty for a member that is alone. */
    listenPeerUrls,
    peerTls,
    /** The certificate for dialing other members, if it is not that of the peer port. */
    peerClientFiles:
      values.peerClientCertFile === ''
        ? undefined
        : { certFile: values.peerClientCertFile, keyFile: values.peerClientKeyFile },
    isStrictReconfiguration: values.strictReconfigCheck,
    corsOrigins: values.cors,
    hostWhitelist: values.hostWhitelist,
    tls: { certFile, keyFile, trustedCaFile, isClientCertRequired, crlFile, isAuto, allowedHostnames },
    tlsProtocol: tlsProtocol.value,
    v3: v3.value,
    jwt: jwt.value,
    servesV2: values.enableV2 && v2Deprecation === 'not-yet',
    servesGateway: values.enableGrpcGateway,
    allowsAnonymousV2Writes: values.allowAnonymousV2Writes,
    /** Those of `listenClientUrls` that serve only HTTP. If there are any, the others serve only gRPC. */
    listenClientHttpUrls,
    listenMetricsUrls: values.listenMetricsUrls,
    isDebug: values.debug || values.logLevel === 'debug',
    logFormat,
    isForcedNewCluster: values.forceNewCluster,
    /** If empty, root's password is not reset. */
    resetRootPasswordFile: values.resetRootPasswordFile,
    warnings,
  })
}

/**
 * Local programs prefer the local socket to ports 2379 and 4001. A kvd on other ports may run beside the store that they
 * use, as during a migration, and must not draw them away from it.
 */
const isBesideOtherStore = (urls: readonly string[], localSocket: string): boolean =>
  !urls.some((url) => /:(2379|4001)$/.test(url) || url === `unix://${localSocket}`)

/** Whether two URLs differ at most in http and https. */
const isSameAddress = (one: string, other: string): boolean =>
  one.replace(/^https:/, 'http:') === other.replace(/^https:/, 'http:')

/** Whether another of the URLs has the same address under the other scheme, so that one port serves http and https. */
export const sharesPort = (url: string, urls: readonly string[]): boolean =>
  urls.some((other) => other !== url && isSameAddress(url, other))

const isPlainHttp = (url: string): boolean => url.startsWith('http:')

/** Warns of each URL that lets everybody in although a CA is named. */
function unprotectedUrlWarnings(
  prefix: '' | 'peer-',
  urls: readonly string[],
  tls: { readonly trustedCaFile: string | undefined; readonly isClientCertRequired: boolean },
): readonly string[] {
  if (tls.trustedCaFile === undefined) return []
  const [auth, ca] = [`-${prefix}client-cert-auth`, `-${prefix}trusted-ca-file`]
  return urls.flatMap((url) => {
    const open = `everybody is let in at ${url}, without a certificate`
    if (isPlainHttp(url)) return `${open}: ${tls.isClientCertRequired ? auth : ca} has no effect without https`
    return url.startsWith('https:') && !tls.isClientCertRequired ? `${open}: ${auth} is false` : []
  })
}

/** Warns of each plain URL beside a flag that promises encryption. */
const unencryptedUrlWarnings = (prefix: '' | 'peer-', urls: readonly string[], flag: string | undefined) =>
  flag === undefined
    ? []
    : urls.filter(isPlainHttp).map((url) => `${url} is not encrypted: -${prefix}${flag} has no effect without https`)

/** Detects a listener reachable from the network without client certificates. Like etcd, kvd allows it, but warns. */
const isOpenToAll = (urls: readonly string[], isClientCertRequired: boolean): boolean =>
  urls.some(
    (url) =>
      !(url.startsWith('https:') && isClientCertRequired) && !/^(unix:|\w+:\/\/(localhost|127\.|\[::1\]))/.test(url),
  )

const openClientUrlsWarning =
  'other machines can reach the client URLs without a certificate: unless there are users and rights, whoever does can change everything'
const openPeerUrlsWarning =
  'other machines can reach the peer URLs without a certificate: whoever does can change everything, whatever users and rights there are'

const onlyWithOthers = /^peer-(cert-file|key-file|client-cert-auth|trusted-ca-file|ca-file|crl-file|auto-tls)$/

/** Checks the bootstrap flags (initial cluster, discovery) and returns the first problem. */
function choiceProblem({ values, sources }: KvdFlagValues): string | undefined {
  const { discovery, discoverySrv, discoveryFallback, discoveryProxy, proxy, initialClusterState } = values
  const hasInitialCluster = values.initialCluster !== '' && sources.initialCluster.kind !== 'default'
  const ways = [hasInitialCluster, discovery !== '', discoverySrv !== '']
  if (ways.filter(Boolean).length > 1) {
    return 'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery" or "discovery-srv"'
  }
  if (discovery !== '' && !(URL.canParse(discovery) && /^https?:\/\/[^@?#]+$/.test(discovery))) {
    return '-discovery must be http://HOST/PATH or https://HOST/PATH, without a password or a query'
  }
  if (
    discoveryProxy !== '' &&
    !(URL.canParse(withScheme(discoveryProxy)) && /^(http:\/\/)?[^@/]+\/?$/.test(discoveryProxy))
  ) {
    return '-discovery-proxy must be http://HOST:PORT, without a password'
  }
  if (!['proxy', 'exit'].includes(discoveryFallback))
    return `-discovery-fallback ${discoveryFallback} must be proxy or exit`
  if (!['off', 'on', 'readonly'].includes(proxy)) return `-proxy ${proxy} must be off, on or readonly`
  if (initialClusterState !== 'new' && initialClusterState !== 'existing')
    return `-initial-cluster-state ${initialClusterState} must be new or existing`
  return undefined
}

const withScheme = (url: string): string => (url.includes('://') ? url : `http://${url}`)

function sourceOf(
  { discovery, discoverySrv, discoveryFallback, discoveryProxy }: KvdFlagValues['values'],
  initial: readonly InitialPeer[],
): InitialClusterSource {
  if (discoverySrv !== '') return { kind: 'srv', domain: discoverySrv }
  if (discovery !== '') {
    const webProxyUrl = discoveryProxy === '' ? undefined : withScheme(discoveryProxy)
    return { kind: 'token', url: discovery, webProxyUrl, whenFull: discoveryFallback === 'exit' ? 'exit' : 'proxy' }
  }
  return { kind: 'list', members: peerUrlsByMember(initial) }
}

const unlessEmpty = (text: string): string | undefined => (text === '' ? undefined : text)
