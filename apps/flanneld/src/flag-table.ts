/**
 * Every flag that flanneld knows: flannel's, so that its units and scripts keep working (docs/rules/flannel.md §9), and
 * ours. `etcdPrefix` is `--etcd-prefix` and FLANNELD_ETCD_PREFIX.
 */
import { booleanOption, type Option, option, secretOption, stringOption } from '@cluster/daemon/flags'
import { err, ok } from '@cluster/prelude'

const text = (initial: string, help: string): Option<string> => stringOption({ default: initial, help })

const toggle = (initial: boolean, help: string): Option<boolean> => booleanOption({ default: initial, help })

const whole = (initial: number, help: string): Option<number> =>
  option(
    { default: initial, help },
    {
      placeholder: 'NUMBER',
      parse: (given) => {
        const value = /^[+-]?\d+$/.test(given) ? Number(given) : Number.NaN
        return Number.isSafeInteger(value) ? ok(value) : err('expected a whole number')
      },
      render: String,
    },
  )

const render = (items: readonly string[]): string => items.join(',')

/** Comma separated, not trimmed. */
const list = (initial: readonly string[], help: string): Option<readonly string[]> =>
  option({ default: initial, help }, { placeholder: 'A,B,…', parse: (given) => ok(given.split(',')), render })

/** May be given several times, each time one item; a variable holds one item. */
const repeated = (help: string): Option<readonly string[]> =>
  option({ default: [], help }, { placeholder: 'TEXT', parse: (given) => ok([given]), render, repeats: true })

/** Where the store is: the flags that the commands for people share with the daemon. */
export const storeFlags = {
  etcdEndpoints: list(
    ['http://127.0.0.1:4001', 'http://127.0.0.1:2379'],
    'addresses of the store, comma separated, tried in turn',
  ),
  etcdPrefix: text('/coreos.com/network', 'prefix of the keys of the network in the store'),
  etcdKeyfile: text('', 'key of the client certificate'),
  etcdCertfile: text('', 'client certificate'),
  etcdCafile: text('', 'certificate of the authority that signed the certificate of the store'),
  etcdCrlfile: text('', 'revocation list of that authority'),
  etcdUsername: text('', 'user of the store'),
  etcdPassword: secretOption({
    help: 'password of that user. Every user of this machine can read command lines, so use FLANNELD_ETCD_PASSWORD or --etcd-password-file instead',
  }),
  etcdPasswordFile: text('', 'file with that password in its first line'),
}

const externalInterface = {
  iface: repeated('name or IPv4 address of the interface to other machines; repeatable'),
  ifaceRegex: repeated('regular expression for its address or name; tried after every --iface'),
  ifaceCanReach: text('', 'use the interface that leads to this address'),
  ifaceWait: whole(30, 'seconds to wait until the interface exists and has an address'),
  publicIp: text('', 'address at which other machines reach this one; default: the address of the interface'),
  publicIpv6: text('', 'the same for IPv6'),
}

const thisMachine = {
  subnetFile: text('/run/flannel/subnet.env', 'file that tells docker and others the subnet'),
  subnetDir: text('/run/flannel/networks', 'directory for these files (NAME.env) with --networks'),
  networks: list([], 'run several networks: their names below the prefix, comma separated'),
  ipMasq: toggle(false, 'masquerade packets that leave the overlay'),
  filter: text(
    'auto',
    'where filter rules go: nft, iptables, or auto (iptables if this machine already uses it, otherwise nft)',
  ),
  iptablesForwardRules: toggle(true, 'add rules that allow forwarding for the overlay'),
  iptablesResync: whole(5, 'seconds between two checks of the filter rules'),
}

const lease = {
  subnetLeaseRenewMargin: whole(60, 'renew the lease this many minutes before it ends (1 to 1439)'),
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
  logFormat: text('glog', 'form of the log: glog, text, json or journal'),
  v: whole(0, 'above 0: debug messages'),
}

/** In the order of the help text. */
export const flagGroups = {
  store: storeFlags,
  'external interface': externalInterface,
  'subnet file and filter rules': thisMachine,
  lease,
  'health and log': watching,
}

export const flags = { ...storeFlags, ...externalInterface, ...thisMachine, ...lease, ...watching }

/** What the commands take that look at this machine themselves where no daemon runs. */
export const machineFlags = [
  'iface',
  'ifaceRegex',
  'ifaceCanReach',
  'publicIp',
  'ipMasq',
  'filter',
  'iptablesForwardRules',
] as const

/** Flags of flannel and its log library that are accepted and do nothing; their help says why. */
export const ignoredFlags: ReadonlyMap<string, Option<unknown>> = new Map<string, Option<unknown>>([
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

/** Flags of flannel that are refused by name, with the remedy. */
export const refusedFlags: ReadonlyMap<string, string> = new Map([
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
