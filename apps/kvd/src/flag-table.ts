/**
 * Every flag that kvd knows: etcd 2.3's, so that its units and scripts keep working (docs/rules/etcd-v2.md §6), the common ones of
 * etcd 3's, and ours. `dataDir` is `--data-dir` and ETCD_DATA_DIR.
 */
import type { Flag } from '@cluster/cli'
import {
  applySnapshotLimitDefaults,
  defaultMember,
  defaultTiming,
  defaultV3Settings,
} from '@cluster/kv-server/internal'
import {
  countFlag,
  durationFlag,
  listenUrlsFlag,
  nameListFlag,
  quotaFlag,
  textFlag,
  toggleFlag,
  urlListFlag,
} from './flag-types.ts'

const defaultClientUrls = ['http://localhost:2379', 'http://localhost:4001']
const defaultPeerUrls = defaultMember.peerUrls

const member = {
  name: textFlag(defaultMember.name, 'name of this member'),
  dataDir: textFlag('', 'data directory; default: NAME.etcd in the working directory'),
  walDir: textFlag('', 'refused: the log belongs to the data directory'),
  snapshotCount: countFlag(applySnapshotLimitDefaults({}).entryCount, 'number of entries between two snapshots'),
  listenClientUrls: listenUrlsFlag(
    defaultClientUrls,
    'addresses for clients; unix:///ABSOLUTE/PATH is a socket on this machine',
  ),
  listenClientHttpUrls: urlListFlag([], 'addresses that serve only HTTP; listen-client-urls then serve only gRPC'),
  localSocket: textFlag(
    '',
    'also serve clients at this unix socket; whoever can enter its directory may use it, unless all users can',
  ),
  listenPeerUrls: urlListFlag(
    defaultPeerUrls,
    'addresses for other members; opened when there are others, or when this flag is set',
  ),
  heartbeatInterval: countFlag(defaultTiming.heartbeatMs, 'milliseconds between heartbeats of the leader'),
  electionTimeout: countFlag(
    defaultTiming.electionMs,
    'milliseconds without a heartbeat before an election; a request fails after 5 s + 2 × this',
  ),
  maxSnapshots: countFlag(5, 'number of snapshots to keep; 0: all'),
  maxWals: countFlag(5, 'no effect: the log keeps what a snapshot needs, and reuses its files'),
  cors: nameListFlag('web sites whose pages may send requests, comma separated; *: all'),
  hostWhitelist: nameListFlag(
    'host names that http clients may use, comma separated, besides IP addresses, localhost and the client URLs; *: any. If not set, only loopback addresses and sockets check the name',
  ),
}

const v3 = {
  autoCompactionMode: textFlag('periodic', 'how auto-compaction-retention is read: periodic or revision'),
  autoCompactionRetention: textFlag(
    '0',
    'history to keep: a duration such as 30m, or hours (periodic), or a number of revisions; 0: only clients compact',
  ),
  quotaBackendBytes: quotaFlag(
    'memory for the keys of both APIs and their history, above which writes are refused; 0: 2 GiB',
  ),
  maxRequestBytes: countFlag(
    defaultV3Settings.requestBytesMax,
    'size limit of a write request; values above 15 MiB count as 15 MiB',
  ),
  maxTxnOps: countFlag(128, 'operations in one transaction'),
  watchProgressNotifyInterval: durationFlag(
    defaultV3Settings.progressNotifyMs,
    'how often an idle watcher that asks for it is told the revision; at least 100ms',
  ),
  experimentalWatchProgressNotifyInterval: durationFlag(0, "etcd 3.5's name for watch-progress-notify-interval"),
  authTokenTtl: countFlag(defaultV3Settings.tokenTtlMs / 1000, 'seconds after which an unused auth token expires'),
  enableV2: toggleFlag('serve the v2 API too; --enable-v2=false turns it off', true),
  v2Deprecation: textFlag('not-yet', 'write-only turns the v2 API off; its keys stay'),
  enableGrpcGateway: toggleFlag('serve the v3 API as JSON too; --enable-grpc-gateway=false turns it off', true),
  allowAnonymousV2Writes: toggleFlag('let everybody write v2 keys, although the v3 API has authentication'),
  authToken: textFlag(
    'simple',
    'the kind of auth token: simple, or jwt,sign-method=RS256,priv-key=FILE[,pub-key=FILE][,ttl=5m]',
  ),
  experimentalEnableLeaseCheckpoint: toggleFlag(
    'no effect: a new leader always knows the time that long leases have left',
  ),
  experimentalEnableLeaseCheckpointPersist: toggleFlag('no effect: that time always survives a restart'),
}

const clustering = {
  advertiseClientUrls: listenUrlsFlag(defaultClientUrls, 'client URLs shown in the member list'),
  initialAdvertisePeerUrls: urlListFlag(
    defaultPeerUrls,
    'peer URLs shown in the member list; with the token, they determine the IDs',
  ),
  initialCluster: textFlag(
    defaultPeerUrls.map((url) => `${defaultMember.name}=${url}`).join(),
    'members of a new cluster, NAME=URL[,NAME=URL]',
  ),
  initialClusterState: textFlag(
    'new',
    'new: bootstraps a cluster; existing: joins a running one, to which this member was added',
  ),
  initialClusterToken: textFlag(defaultMember.clusterToken, 'distinguishes clusters with the same URLs'),
  strictReconfigCheck: toggleFlag(
    'refuse a membership change if the started members would not form a quorum afterwards',
  ),
  discovery: textFlag('', 'discovery URL for a new cluster; any running kvd creates one: POST /new?size=N'),
  discoveryFallback: textFlag('proxy', 'what to do if the cluster at the discovery URL is full: proxy or exit'),
  discoveryProxy: textFlag('', 'HTTP proxy for the discovery URL: http://HOST:PORT'),
  discoverySrv: textFlag('', 'domain whose SRV records _etcd-server._tcp or _etcd-server-ssl._tcp name the members'),
}

const proxy = {
  proxy: textFlag('off', 'on: keep no data and forward requests to the members; readonly: only GET requests'),
  proxyFailureWait: countFlag(5000, 'milliseconds for which an unreachable member is skipped'),
  proxyRefreshInterval: countFlag(30_000, 'milliseconds between refreshes of the member list'),
  proxyDialTimeout: countFlag(1000, 'milliseconds to connect to a member; 0: no limit'),
  proxyWriteTimeout: countFlag(5000, 'milliseconds to send a request to a member; 0: no limit'),
  proxyReadTimeout: countFlag(0, 'milliseconds for which a member may be silent, also in a watch; 0: no limit'),
}

const security = {
  certFile: textFlag('', 'certificate for https client URLs (PEM)'),
  keyFile: textFlag('', 'key of that certificate (PEM, without a passphrase)'),
  clientCertAuth: toggleFlag('accept only clients with a certificate from the trusted authority'),
  trustedCaFile: textFlag(
    '',
    'certificate of the trusted authority (PEM); implies client-cert-auth, unless that is false',
  ),
  clientCertAllowedHostname: nameListFlag(
    'accept only clients whose certificate is for one of these names or addresses',
  ),
  clientCrlFile: textFlag('', 'refuse clients whose certificate is in this revocation list (PEM or DER)'),
  autoTls: toggleFlag(
    'generate a self-signed certificate for https client URLs if none is given: DATA-DIR-tls/client/cert.pem',
  ),
  caFile: textFlag('', 'deprecated: sets trusted-ca-file and client-cert-auth'),
  peerCertFile: textFlag('', 'certificate for https peer URLs (PEM)'),
  peerKeyFile: textFlag('', 'key of that certificate (PEM, without a passphrase)'),
  peerClientCertFile: textFlag(
    '',
    'certificate that this member shows when it dials others (PEM); default: peer-cert-file',
  ),
  peerClientKeyFile: textFlag('', 'key of that certificate (PEM, without a passphrase)'),
  peerClientCertAuth: toggleFlag('accept only members with a certificate from the trusted authority'),
  peerTrustedCaFile: textFlag(
    '',
    'certificate of the trusted authority for members (PEM); implies peer-client-cert-auth, unless that is false',
  ),
  peerCertAllowedCn: nameListFlag('accept only members whose certificate has one of these common names'),
  peerCertAllowedHostname: nameListFlag('accept only members whose certificate is for one of these names or addresses'),
  peerAutoTls: toggleFlag(
    'generate a self-signed certificate for https peer URLs if none is given; members do not check each other then',
  ),
  peerCrlFile: textFlag('', 'refuse members whose certificate is in this revocation list (PEM or DER)'),
  peerCaFile: textFlag('', 'deprecated: sets peer-trusted-ca-file and peer-client-cert-auth'),
  cipherSuites: nameListFlag('the cipher suites of TLS 1.2 to offer, comma separated; weak ones are never offered'),
  tlsMinVersion: textFlag('TLS1.2', 'the oldest protocol for clients and members: TLS1.2 or TLS1.3'),
  tlsMaxVersion: textFlag('', 'the newest protocol for clients and members; default: TLS1.3'),
}

const logging = {
  debug: toggleFlag('log everything'),
  logLevel: textFlag('info', 'debug is the same as --debug; info, warn, error, panic and fatal all log as usual'),
  listenMetricsUrls: urlListFlag([], 'further addresses that serve only /metrics, /health, /livez and /readyz'),
  metrics: textFlag('basic', 'basic records the duration of one gRPC call in 16, extensive that of each'),
  logPackageLevels: textFlag('', 'no effect: use --debug'),
  logFormat: textFlag('etcd', 'log format: etcd, text, json or journal'),
  enablePprof: toggleFlag('no effect: there is no Go runtime; metrics are at /metrics'),
}

const unsafe = {
  forceNewCluster: toggleFlag('start the data directory as a new cluster with one member; it acts only once'),
  resetRootPasswordFile: textFlag(
    '',
    'give the user root the password in this file; it acts once, until the file changes',
  ),
}

/** The flags by section, in the order in which `--help` lists them. */
export const flagGroups = {
  member,
  'v3 API': v3,
  clustering,
  proxy,
  security,
  'logging and profiling': logging,
  unsafe,
}

export const flags = { ...member, ...v3, ...clustering, ...proxy, ...security, ...logging, ...unsafe }

/**
 * Flags of etcd 0.4 and of etcd's v3 demo, and those that tune parts of etcd 3 that kvd does not have. They are accepted
 * and ignored, with a warning. No flag that restricts access belongs here.
 */
export const ignoredFlags: ReadonlyMap<string, Flag> = new Map<string, Flag>([
  ...[
    'cluster-active-size',
    'cluster-remove-delay',
    'cluster-sync-interval',
    'config',
    'max-result-buffer',
    'max-retry-attempts',
    'peer-heartbeat-interval',
    'peer-election-timeout',
    'retry-interval',
    'experimental-gRPC-addr',
    'experimental-auto-compaction-retention',
    'backend-batch-interval',
    'backend-batch-limit',
    'backend-bbolt-freelist-type',
    'experimental-bootstrap-defrag-threshold-megabytes',
    'experimental-compaction-batch-limit',
    'experimental-compact-hash-check-time',
    'experimental-compaction-sleep-interval',
    'experimental-corrupt-check-time',
    'experimental-warning-apply-duration',
    'feature-gates',
    'grpc-keepalive-interval',
    'grpc-keepalive-min-time',
    'grpc-keepalive-timeout',
    'log-outputs',
    'logger',
    'max-concurrent-streams',
  ].map((name) => [name, textFlag('', '')] as const),
  ...[
    'force',
    'snapshot',
    'v',
    'vv',
    'experimental-memory-mlock',
    'experimental-txn-mode-write-with-shared-buffer',
    'experimental-stop-grpc-service-on-defrag',
    'socket-reuse-address',
    'experimental-v3demo',
    'experimental-compact-hash-check-enabled',
    'experimental-initial-corrupt-check',
    'initial-election-tick-advance',
    'pre-vote',
  ].map((name) => [name, toggleFlag('')] as const),
])

/** Maps etcd 0.4 flags to their replacements. They are rejected, because ignoring them would change the cluster. */
export const refusedFlags: ReadonlyMap<string, string> = new Map([
  ['peers', 'initial-cluster'],
  ['peers-file', 'initial-cluster'],
  ['addr', 'listen-client-urls and advertise-client-urls'],
  ['bind-addr', 'listen-client-urls'],
  ['peer-addr', 'listen-peer-urls and initial-advertise-peer-urls'],
  ['peer-bind-addr', 'listen-peer-urls'],
])

/**
 * Settings of etcd 3.5 that kvd lacks, and that restrict access or may hold a restriction. Like any unknown flag they are
 * refused, but unlike other unknown variables, theirs are refused too. Each has its remedy.
 */
export const unsupportedVariables: ReadonlyMap<string, string> = new Map([
  ['ETCD_CONFIG_FILE', 'set what that file has as variables'],
  ['ETCD_BCRYPT_COST', 'kvd hashes new passwords with the cost 10'],
])
