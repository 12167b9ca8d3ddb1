/** A subnet from a shared store in one call, with the loops and the keys of flanneld. */
import type { Kv } from '@cluster/kv'
import {
  backgroundClock,
  createHandle,
  type Handle,
  argumentRules as is,
  type JsonValue,
  tryOrUndefined,
} from '@cluster/prelude'
import { isSubnetError, type SubnetError, validate } from '../errors.ts'
import { formatIp4, formatNet4, isUnicastHostAddress, parseIp4, unsetIp4 } from '../ip-net.ts'
import { describeSubnet, leaseTtlSeconds, parseLeaseAttributes } from '../lease.ts'
import { gatewayIp4 } from '../subnet-env.ts'
import { acquireLease, type HeldLease, toLeaseListing } from './acquire-lease.ts'
import { isLeaseTrusted, keepLease } from './keep-lease.ts'
import { networkRangeOptions } from './keyspace.ts'
import { releaseLease } from './release-lease.ts'
import { callStore, type StoreCall, type StoreOptions, storeOptionRules } from './store-call.ts'
import { readOrCreateConfig } from './stored-config.ts'

/** The options of {@link acquireSubnet}. */
export type AcquireSubnetOptions = StoreOptions & {
  /** The IPv4 network to divide: `10.5.0.0/16`. It may be left out if the store already has a network. */
  readonly network?: string | undefined
  /**
   * The prefix length of each subnet: at most 30, and at least that of the network plus 2. Default: the store's; for a
   * new network 24, or a quarter of a network that is smaller than a /22.
   */
  readonly subnetLength?: number | undefined
  /** This host's IPv4 address, not a loopback address. A caller with the same address gets the same subnet. */
  readonly publicIp: string
  /** Whole seconds, at least 1, for which the subnet stays leased after the last renewal. Default 86,400. */
  readonly ttlSeconds?: number | undefined
  /** The lease's `BackendType`. flanneld routes only to leases of its own backend, such as `host-gw`. Default: none. */
  readonly backendType?: string | undefined
  /** The lease's `BackendData`, for other hosts to read: a public key, for example. At most 2,048 characters as JSON. */
  readonly backendData?: JsonValue | undefined
  /** Called once, with a `subnet/lease-lost` error, if the lease ends other than by `close` or `release`. */
  readonly onLost?: ((error: SubnetError) => void) | undefined
}

/**
 * A subnet that this host owns. The lease is renewed in the background, on timers that do not keep the process alive.
 * `close` and `await using` stop the renewals and leave the lease in the store, so that a restart finds it.
 */
export interface SubnetLease extends Handle {
  /** `10.5.34.0/24` */
  readonly subnet: string
  /** The first host address of the subnet, for a bridge: `10.5.34.1`. */
  readonly gateway: string
  /** The whole network: `10.5.0.0/16`. */
  readonly network: string
  /** The lease's key in the store: `/coreos.com/network/subnets/10.5.34.0-24`. */
  readonly key: string
  /**
   * Fires when the subnet must no longer be used. Its reason is `subnet/lease-lost`, or `subnet/aborted` after `close`
   * or `release`. `aborted` checks the clock, so it is right even after a pause of the process.
   */
  readonly signal: AbortSignal
  /**
   * Stops the renewals, and frees the subnet for other hosts. It leaves a key alone that another host has taken. It does
   * nothing after a loss or an earlier release, so it cannot delete a lease that this host has acquired since.
   * @throws SubnetError `subnet/timeout`, `subnet/refused`. Call it again, or let the lease expire.
   */
  readonly release: () => Promise<void>
}

/** A lease in the store, from {@link listSubnets}. */
export type LeasedSubnet = {
  /** `10.5.34.0/24` */
  readonly subnet: string
  /** The address of the host that owns the subnet. */
  readonly publicIp: string
  /** The lease's `BackendType`; empty if it has none. */
  readonly backendType: string
  readonly backendData: JsonValue | undefined
}

const acquireRules = {
  network: is.optional(is.string),
  subnetLength: is.optional(is.integer(1, 32)),
  publicIp: {
    ...is.string,
    expected: "this host's IPv4 address, such as 192.0.2.7, and no loopback address",
    test: (value: unknown) => typeof value === 'string' && isUnicastHostAddress(parseIp4(value) ?? unsetIp4),
  },
  ttlSeconds: is.optional(is.integer(1, 1_000_000_000)),
  backendType: is.optional({
    ...is.string,
    expected: 'a name such as host-gw',
    test: (value) => typeof value === 'string' && /^[\w.-]{0,64}$/.test(value),
  }),
  // A longer value could be left out of a listing, and its owner would then not recognise it.
  backendData: is.optional({
    expected: 'JSON of at most 2,048 characters',
    test: (value) => (tryOrUndefined(() => JSON.stringify(value).length) ?? Number.POSITIVE_INFINITY) <= 2048,
  }),
  onLost: is.optional(is.function),
  ...storeOptionRules,
}

/**
 * Leases a subnet for this host, which overlaps no other host's, and keeps the lease alive. A host that still has a
 * lease gets it again. The first caller writes the network to `PREFIX/config`. The keys and values are flannel's.
 *
 * @param kv a store with linearizable reads: `openStore` of `@cluster/kv-server`, or `connectEtcd` of `@cluster/kv-client`
 * @throws SubnetError `subnet/out-of-subnets`, `subnet/config-mismatch`, `subnet/bad-network`, `subnet/invalid-argument`;
 *   `subnet/timeout`, `subnet/refused` or `subnet/aborted`, after which the store may have a lease for the next call
 */
export async function acquireSubnet(kv: Kv, options: AcquireSubnetOptions): Promise<SubnetLease> {
  validate.options('options', options, acquireRules)
  const { ttlSeconds = leaseTtlSeconds, backendType = '', backendData, onLost } = options
  const publicIp = parseIp4(options.publicIp) ?? unsetIp4
  const attributes = { publicIp, backendType, backendData }

  const { context, lease } = await callStore(kv, options, async (call) => {
    const config = await readOrCreateConfig(call, options)
    if (config === undefined) return undefined
    const context = { kv, keyspace: call.keyspace, clock: call.clock, random: call.random, config, ttlSeconds }
    const events = { storeWriteFailed: call.onStoreError }
    const request = { applicant: { config, publicIp }, attributes, deadlineMs: Number.POSITIVE_INFINITY }
    const lease = await acquireLease({ ...context, ...request, events }, call.signal)
    // On a slow store, a short lease may have run out while it was confirmed.
    return lease !== undefined && isLeaseTrusted(context, lease) ? { context, lease } : undefined
  })

  const { signal, stop } = keepLease({ ...context, clock: options.clock ?? backgroundClock }, lease)
  /** False after a loss or a release. A key with this host's address may then belong to a later call. */
  let ownsKey = true
  signal.addEventListener('abort', () => {
    if (!isSubnetError(signal.reason) || signal.reason.code !== 'subnet/lease-lost') return
    ownsKey = false
    onLost?.(signal.reason)
  })
  const handle = createHandle(stop)
  return {
    subnet: describeSubnet(lease.subnet),
    gateway: gatewayIp4(lease.subnet.v4 ?? context.config.network),
    network: formatNet4(context.config.network),
    key: lease.key,
    signal,
    async release() {
      await handle.close()
      if (!ownsKey) return
      await callStore(kv, { ...options, signal: undefined }, (call) => deleteOwnLease(call, lease))
      ownsKey = false
    },
    ...handle,
  }
}

/** Deletes the key if it has this host's address. Returns `undefined` if it changed meanwhile. */
async function deleteOwnLease({ kv, signal }: StoreCall, { key, attributes }: HeldLease): Promise<true | undefined> {
  const entry = await kv.get(key, signal)
  if (entry === undefined || parseLeaseAttributes(entry.value)?.publicIp !== attributes.publicIp) return true
  return (await releaseLease(kv, entry, signal)).ok || undefined
}

/**
 * The leases of all hosts, flanneld's included, lowest subnet first. Keys that are not valid leases are left out.
 * @throws SubnetError `subnet/timeout`, `subnet/refused`, `subnet/aborted`, `subnet/invalid-argument`
 */
export async function listSubnets(kv: Kv, options: StoreOptions = {}): Promise<LeasedSubnet[]> {
  validate.options('options', options, storeOptionRules)
  return await callStore(kv, options, async ({ keyspace, signal }) => {
    const { entries } = await kv.range(keyspace.subnets, signal, networkRangeOptions)
    return toLeaseListing(entries, keyspace)
      .leases.filter(({ attributes }) => isUnicastHostAddress(attributes.publicIp))
      .sort((one, other) => (one.subnet.v4?.ip ?? 0) - (other.subnet.v4?.ip ?? 0))
      .map(({ subnet, attributes: { publicIp, backendType, backendData } }) => ({
        subnet: describeSubnet(subnet),
        publicIp: formatIp4(publicIp),
        backendType,
        backendData,
      }))
  })
}
