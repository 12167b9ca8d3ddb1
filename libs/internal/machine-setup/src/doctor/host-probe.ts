/** The interface through which `fleetctl doctor` inspects a machine, and the results of its checks. */

import type { NameServerStatus } from '@cluster/dns'
import type { BrokenTunnel } from '@cluster/fleet-api'

/** What can be wrong. tools/lab/e2e-install/doctor.e2e.test.ts types the remedy of each kind. */
export type HostProblemKind =
  | 'no-systemd'
  | 'systemd-silent'
  | 'systemd-busy'
  | 'failed-units'
  | 'cgroups-v1'
  | 'clock-unsynchronized'
  | 'clock-skew'
  | 'no-localhost'
  | 'no-host-address'
  | 'names-not-set-up'
  | 'names-port-taken'
  | 'name-server-down'
  | 'names-unresolved'
  | 'resolv-conf-changed'
  | 'forwarding-loop'
  | 'no-upstream'
  | 'no-zone'
  | 'container-names'
  | 'container-firewall'
  | 'selinux'
  | 'disk-full'
  | 'bridge-outside-subnet'
  | 'overlay-unreachable'
  | 'forwarding-blocked'
  | 'docker-blocks-podman'
  | 'not-root'
  | 'port-taken'
  | 'address-changed'
  | 'names-leave-network'
  | 'no-cluster'
  | 'local-store'
  | 'store-unhealthy'
  | 'store-down'
  | 'store-tls'
  | 'store-name'
  | 'firewall'
  | 'trust-file'
  | 'own-store-down'
  | 'fleetd-refuses'
  | 'fleetd-timeout'
  | 'fleetd-unreachable'
  | 'context-member'

/** The result of one check. The keys are part of the JSON output of `fleetctl doctor`. */
export type HostCheckResult = {
  readonly about:
    | 'systemd'
    | 'cgroups'
    | 'clock'
    | 'names'
    | 'selinux'
    | 'disk'
    | 'overlay'
    | 'address'
    | 'ports'
    | 'firewall'
    | 'certificates'
    | 'store'
    | 'fleetd'
  readonly message: string
} & (
  | { readonly state: 'good'; readonly kind?: undefined; readonly hint?: undefined }
  /** `hint` is the remedy. */
  | { readonly state: 'warning' | 'error'; readonly kind: HostProblemKind; readonly hint: string }
)

/** PEM texts for a TLS client. */
export type ProbeTlsOptions = { ca?: string; cert?: string; key?: string }

/** The address with which a machine has joined, and the network of that address. */
export type JoinedNetwork = {
  readonly address: string
  /** False for an agent that has never had the address, as behind NAT. */
  readonly isRequired: boolean
  readonly isHeld: boolean
  readonly isInSubnet: (other: string) => boolean
  /** Whether packets to the other address leave through the interface that has this one. */
  readonly isRoutedAlike: (other: string) => Promise<boolean>
}

/** Read-only access to a machine. `undefined` means that the file or program is missing, or not accessible. */
export type HostProbe = {
  readonly hostName: string
  readonly isRoot: boolean
  /** The text of a file. */
  readonly read: (path: string) => Promise<string | undefined>
  /** Runs a program and returns its standard output. */
  readonly run: (program: string, ...args: readonly string[]) => Promise<string | undefined>
  /** Resolves a host name; empty if it has no address. */
  readonly addressesOf: (name: string) => Promise<readonly string[]>
  /** The status of this machine's name server; undefined if it does not answer. */
  readonly askNameServer: () => Promise<NameServerStatus | undefined>
  /** Whether this server knows the cluster's names, when asked from the network namespace of the process. */
  readonly resolvesInContainer: (pid: string, server: string) => Promise<boolean>
  /** Free space on the file system that holds the path. */
  readonly freeBytes: (path: string) => Promise<number | undefined>
  /** Sends a GET. Returns the HTTP status and how far the server's clock is ahead, or the error. */
  readonly ask: (
    url: string,
    tls: ProbeTlsOptions,
  ) => Promise<{ readonly status: number; readonly aheadMs: number } | Error>
  /** Sends the same GET for `/health` to the socket of the local store. Undefined if there is no such socket. */
  readonly askLocalStore: () => Promise<
    { readonly endpoint: string; readonly answer: Awaited<ReturnType<HostProbe['ask']>> } | undefined
  >
  /** The client URLs in the file of members that fleetd saves; none if it has saved them for other endpoints. */
  readonly parseSavedMembers: (text: string, endpoints: readonly string[]) => readonly string[]
  /** Peer URLs of the store's members, from the local fleetd. */
  readonly peerUrls: () => Promise<readonly string[] | undefined>
  /** Why the store inside the local fleetd is down, with the remedy. */
  readonly ownStoreProblem: () => Promise<string | undefined>
  /** The files of a `trust_dir` that cannot be used. */
  readonly checkTrustFiles: (
    directory: string,
    isMember: boolean,
  ) => Promise<readonly { readonly message: string; readonly hint: string }[]>
  /** The number of machines that the local fleetd lists, or the error of that request. */
  readonly askFleetd: () => Promise<number | Error>
  /** The address with which this machine has joined, from these settings of fleet.conf. Undefined if it has not. */
  readonly joinedAddress: (settings: { trustDir: string; peerAddress: string }) => Promise<JoinedNetwork | undefined>
  /** The address that names give for each machine that is up. Empty if the local fleetd does not answer. */
  readonly publishedAddresses: () => Promise<readonly { name: string; address: string; isLocal: boolean }[]>
  /** The failed probes of the overlay from and to this machine, with host names in place of IDs. */
  readonly brokenTunnels: () => Promise<readonly BrokenTunnel[]>
  /** Parses the text of fleet.conf into a lookup by key. */
  readonly parseConfig: (text: string) => (key: string) => string | undefined
  /** Paths of the certificate files in a `trust_dir`. */
  readonly trustFilesIn: (directory: string) => Readonly<Record<'caFile' | 'certFile' | 'keyFile', string>>
}

/** The constructors of the results about one subject. */
export function resultsAbout(about: HostCheckResult['about']) {
  const problem = (state: 'warning' | 'error') => (kind: HostProblemKind, message: string, hint: string) =>
    ({ about, state, kind, message, hint }) satisfies HostCheckResult
  const good = (message: string): HostCheckResult => ({ about, state: 'good', message })
  return { good, warning: problem('warning'), error: problem('error') }
}
