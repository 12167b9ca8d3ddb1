/**
 * Every flag that kvd knows: etcd 2.3's, so that its units and scripts keep working (docs/rules/etcd-v2.md §6), and
 * ours. `dataDir` is `--data-dir` and ETCD_DATA_DIR.
 */
import type { Flag } from '@cluster/cli'
import { addresses, count, names, text, toggle, urls } from './flag-types.ts'

const member = {
  name: text('default', 'name of this member'),
  dataDir: text('', 'data directory; default: NAME.etcd in the working directory'),
  walDir: text('', 'refused: the log belongs to the data directory'),
  snapshotCount: count(10_000, 'number of entries between two snapshots'),
  listenClientUrls: addresses(
    ['http://localhost:2379', 'http://localhost:4001'],
    'addresses for clients; unix:///ABSOLUTE/PATH is a socket on this machine',
  ),
  listenPeerUrls: urls(
    ['http://localhost:2380', 'http://localhost:7001'],
    'addresses for other members; opened when there are others, or when this flag is set',
  ),
  heartbeatInterval: count(100, 'milliseconds between heartbeats of the leader'),
  electionTimeout: count(
    1000,
    'milliseconds without a heartbeat before an election; a request fails after 5 s + 2 × this',
  ),
  maxSnapshots: count(5, 'number of snapshots to keep; 0: all'),
  maxWals: count(5, 'no effect: the log keeps what a snapshot needs, and reuses its files'),
  cors: names('web sites whose pages may send requests, comma separated; *: all'),
  hostWhitelist: names(
    'host names that http clients may use, comma separated, besides IP addresses, localhost and the client URLs; *: any. If not set, only loopback addresses and sockets check the name',
  ),
}

const clustering = {
  advertiseClientUrls: urls(['http://localhost:2379', 'http://localhost:4001'], 'client URLs shown in the member list'),
  initialAdvertisePeerUrls: urls(
    ['http://localhost:2380', 'http://localhost:7001'],
    'peer URLs shown in the member list; with the token, they determine the IDs',
  ),
  initialCluster: text(
    'default=http://localhost:2380,default=http://localhost:7001',
    'members of a new cluster, NAME=URL[,NAME=URL]',
  ),
  initialClusterState: text(
    'new',
    'new: founds a cluster; existing: joins a running one, to which this member was added',
  ),
  initialClusterToken: text('etcd-cluster', 'distinguishes clusters with the same URLs'),
  strictReconfigCheck: toggle(
    'refuse a membership change if the members that have started would be no majority after it',
  ),
  discovery: text('', 'URL at which the members of a new cluster meet; any running kvd makes one at /new?size=N'),
  discoveryFallback: text('proxy', 'what to do if the cluster at the discovery URL is full: proxy or exit'),
  discoveryProxy: text('', 'web proxy on the way to the discovery URL: http://HOST:PORT'),
  discoverySrv: text('', 'domain whose SRV records _etcd-server._tcp or _etcd-server-ssl._tcp name the members'),
}

const proxy = {
  proxy: text('off', 'on: keep no data and pass requests on to the members; readonly: only GET requests'),
  proxyFailureWait: count(5000, 'milliseconds for which a member that takes no connection is left out'),
  proxyRefreshInterval: count(30_000, 'milliseconds between two looks at the list of members'),
  proxyDialTimeout: count(1000, 'milliseconds to connect to a member; 0: no limit'),
  proxyWriteTimeout: count(5000, 'milliseconds to send a request to a member; 0: no limit'),
  proxyReadTimeout: count(0, 'milliseconds for which a member may be silent, also in a watch; 0: no limit'),
}

const security = {
  certFile: text('', 'certificate for https client URLs (PEM)'),
  keyFile: text('', 'key of that certificate (PEM, without a passphrase)'),
  clientCertAuth: toggle('accept only clients with a certificate from the trusted authority'),
  trustedCaFile: text('', 'certificate of the trusted authority (PEM)'),
  clientCrlFile: text('', 'refuse clients whose certificate is in this revocation list (PEM)'),
  autoTls: toggle('make a certificate for https client URLs if none is given: DATA-DIR-tls/client/cert.pem'),
  caFile: text('', 'deprecated: sets trusted-ca-file and client-cert-auth'),
  peerCertFile: text('', 'certificate for https peer URLs (PEM)'),
  peerKeyFile: text('', 'key of that certificate (PEM, without a passphrase)'),
  peerClientCertAuth: toggle('accept only members with a certificate from the trusted authority'),
  peerTrustedCaFile: text('', 'certificate of the trusted authority for members (PEM)'),
  peerAutoTls: toggle('make a certificate for https peer URLs if none is given; members do not check each other then'),
  peerCrlFile: text('', 'refuse members whose certificate is in this revocation list (PEM)'),
  peerCaFile: text('', 'deprecated: sets peer-trusted-ca-file and peer-client-cert-auth'),
}

const logging = {
  debug: toggle('log everything'),
  logPackageLevels: text('', 'no effect: use --debug'),
  logFormat: text('etcd', 'form of the log: etcd, text, json or journal'),
  enablePprof: toggle('no effect: there is no Go runtime; metrics are at /metrics'),
}

const unsafe = {
  forceNewCluster: toggle('start the data directory as a new cluster with one member; it acts only once'),
  resetRootPasswordFile: text('', 'give the user root the password in this file; use it for one start only'),
}

/** In the order of the help text. */
export const flagGroups = { member, clustering, proxy, security, 'logging and profiling': logging, unsafe }

export const flags = { ...member, ...clustering, ...proxy, ...security, ...logging, ...unsafe }

/** Flags of etcd 0.4 and of etcd's v3 demo. They are accepted and ignored, with a warning. */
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
  ].map((name) => [name, text('', '')] as const),
  ...['force', 'snapshot', 'v', 'vv', 'experimental-v3demo'].map((name) => [name, toggle('')] as const),
])

/**
 * Flags of etcd 0.4 that are rejected, because ignoring them would change the cluster. Each maps to its replacement.
 */
export const refusedFlags: ReadonlyMap<string, string> = new Map([
  ['peers', 'initial-cluster'],
  ['peers-file', 'initial-cluster'],
  ['addr', 'listen-client-urls and advertise-client-urls'],
  ['bind-addr', 'listen-client-urls'],
  ['peer-addr', 'listen-peer-urls and initial-advertise-peer-urls'],
  ['peer-bind-addr', 'listen-peer-urls'],
])
