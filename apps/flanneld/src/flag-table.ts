/**
 * Every flag that flanneld knows: flannel's, so that its units and scripts keep working (docs/rules/flannel.md §9), and
 * ours. `etcdPrefix` is `--etcd-prefix` and FLANNELD_ETCD_PREFIX.
 */

import { booleanFlag, defineFlag, type Flag, integerFlag, listFlag, repeatedFlag, stringFlag } from '@cluster/cli'
import { secretFlag } from '@cluster/daemon'
import { err, ok } from '@cluster/prelude'
import { defaultNetworkPrefix, defaultSubnetFile, flannelDefaults } from '@cluster/subnet/internal'

const text = (initial: string, help: string): Flag<string> => stringFlag({ default: initial, help })

const toggle = (initial: boolean, help: string): Flag<boolean> => booleanFlag({ default: initial, help })

/** An integer flag that accepts only decimal digits, unlike `integerFlag`. */
const whole = (initial: number, help: string): Flag<number> => {
  const flag = integerFlag({ default: initial, help })
  return { ...flag, parse: (given) => (/x/i.test(given) ? err('expected a whole number') : flag.parse(given)) }
}

const render = (items: readonly string[]): string => items.join(',')

/** A flag with a comma-separated list. Spaces around the items are kept. */
const list = (initial: readonly string[], help: string): Flag<readonly string[]> =>
  defineFlag({ default: initial, help }, { placeholder: 'A,B,…', parse: (given) => ok(given.split(',')), render })

/** The flags that locate the store. The commands share them with the daemon. */
const storeFlags = {
  etcdEndpoints: list(
    ['http://127.0.0.1:4001', 'http://127.0.0.1:2379'],
    'addresses of the store, comma separated, tried in turn; v2+ or v3+ before one chooses the API; if not set, the socket of the local store comes first',
  ),
  etcdPrefix: text(defaultNetworkPrefix, 'prefix of the keys of the network in the store'),
  etcdKeyfile: text('', 'key of the client certificate'),
  etcdCertfile: text('', 'client certificate'),
  etcdCafile: text('', 'certificate of the authority that signed the certificate of the store'),
  etcdCrlfile: text('', 'revocation list of that authority'),
  etcdUsername: text('', 'user of the store'),
  etcdPassword: secretFlag({
    help: 'password of that user. Every user of this machine can read command lines, so use FLANNELD_ETCD_PASSWORD or --etcd-password-file instead',
  }),
  etcdPasswordFile: text('', 'file with that password in its first line'),
}

const externalInterface = {
  iface: repeatedFlag({ help: 'name or IPv4 address of the interface to other machines; repeatable' }),
  ifaceRegex: repeatedFlag({ help: 'regular expression for its address or name; tried after every --iface' }),
  ifaceCanReach: text('', 'use the interface that leads to this address'),
  ifaceWait: whole(30, 'seconds to wait until the interface exists and has an address'),
  publicIp: text('', 'address at which other machines reach this one; default: the address of the interface'),
  publicIpv6: text('', 'the same for IPv6'),
}

const thisMachine = {
  subnetFile: text(defaultSubnetFile, 'file that tells docker and others the subnet'),
  subnetDir: text('/run/flannel/networks', 'directory for these files (NAME.env) with --networks'),
  networks: list([], 'run several networks: their names below the prefix, comma separated'),
  ipMasq: toggle(flannelDefaults.masquerade, 'masquerade packets that leave the overlay'),
  filter: text(
    'auto',
    'where filter rules go: nft, iptables, or auto (iptables if this machine already uses it, otherwise nft)',
  ),
  iptablesForwardRules: toggle(flannelDefaults.forward, 'add rules that allow forwarding for the overlay'),
  allowFrom: listFlag({
    help: 'networks that may send into the overlay without a lease, comma separated: 192.168.7.0/24',
  }),
  iptablesResync: whole(flannelDefaults.filterIntervalMs / 1000, 'seconds between two checks of the filter rules'),
}

const lease = {
  subnetLeaseRenewMargin: whole(
    flannelDefaults.renewMarginMinutes,
    'renew the lease this many minutes before it ends (1 to 1439)',
  ),
  leaseLost: text(
    'exit',
    'what to do if another machine has taken this subnet: exit, or reallocate (take another one; containers must then restart)',
  ),
  udpTrustSenders: toggle(
    false,
    'udp: accept packets from anybody, as flannel does, not only from machines with a lease',
  ),
}

const watching = {
  healthzIp: text('0.0.0.0', 'address for /healthz, /readyz and /metrics'),
  healthzPort: whole(0, 'port for them; 0: off'),
  logFormat: text('glog', 'log format: glog, text, json or journal'),
  v: whole(0, 'above 0: debug messages'),
}

/** The flags by section of the help text, in its order. */
export const flagGroups = {
  store: storeFlags,
  'external interface': externalInterface,
  'subnet file and filter rules': thisMachine,
  lease,
  'health and log': watching,
}

export const daemonFlags = { ...storeFlags, ...externalInterface, ...thisMachine, ...lease, ...watching }

/** The global flags of the commands, which share them with the daemon. */
export const subcommandFlags = {
  subnetFile: thisMachine.subnetFile,
  subnetDir: thisMachine.subnetDir,
  networks: thisMachine.networks,
  ...storeFlags,
}

const { iface, ifaceRegex, ifaceCanReach, publicIp, ipMasq, filter, iptablesForwardRules, allowFrom, udpTrustSenders } =
  daemonFlags

/** The daemon's flags that `status`, `check` and `plan` need to inspect the machine when no daemon is running. */
export const interfaceAndFirewallFlags = {
  iface,
  ifaceRegex,
  ifaceCanReach,
  publicIp,
  ipMasq,
  filter,
  iptablesForwardRules,
  allowFrom,
  udpTrustSenders,
}

export const environmentPrefix = 'FLANNELD_'

/** Flags of flannel and its log library that are accepted and do nothing; their help says why. */
export const ignoredFlags: ReadonlyMap<string, Flag> = new Map<string, Flag>([
  ['vmodule', text('', 'the log has one level; use -v')],
  ['log_backtrace_at', text('', 'errors that are bugs always include their place')],
  ['logtostderr', toggle(false, 'the log always goes to standard error')],
  ['alsologtostderr', toggle(false, 'the log always goes to standard error')],
  ['stderrthreshold', text('', 'the whole log goes to standard error')],
  ['log_dir', text('', 'the log goes to standard error only')],
])

const clientServer =
  'client and server mode exists only in flannel 0.5; connect every machine to the store with --etcd-endpoints'
const kubernetes = 'this flanneld keeps its leases in a store such as etcd, not in Kubernetes; see --etcd-endpoints'

/** The original flanneld's flags that this program rejects, each with a hint for the operator. */
export const unsupportedFlags: ReadonlyMap<string, string> = new Map([
  ...['listen', 'remote', 'remote-keyfile', 'remote-certfile', 'remote-cafile'].map(
    (one) => [one, clientServer] as const,
  ),
  ...[
    'kube-subnet-mgr',
    'kube-api-url',
    'kubeconfig-file',
    'kube-annotation-prefix',
    'kube-iface-annotation',
    'set-node-network-unavailable',
  ].map((one) => [one, kubernetes] as const),
  ['net-config-path', 'the network is configured in the store: kvctl set /coreos.com/network/config …'],
])
