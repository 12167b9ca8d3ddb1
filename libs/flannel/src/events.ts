/** Log lines and metrics of the service: one function per event. */
import { createStoreLog, type StoreLog } from '@cluster/kv'
import type { UdpTunnelCounters } from '@cluster/linux-net/state'
import {
  type Clock,
  createLogLimiter,
  describeError,
  isClusterError,
  type LogFields,
  type Logger,
  type Meter,
} from '@cluster/prelude'

export type FlannelEvents = {
  readonly configFound: (fields: {
    readonly network: string
    readonly subnetLength: number
    readonly backend: string
    readonly subnetMin: string
    readonly subnetMax: string
  }) => void
  readonly configWarning: (warning: string) => void
  readonly configProblem: (fields: { readonly key: string; readonly problem: string }) => void
  readonly configChanged: (fields: { readonly key: string }) => void
  readonly externalFound: (fields: ExternalFields) => void
  readonly externalChanged: (fields: ExternalFields) => void
  readonly externalMissing: (error: unknown) => void
  readonly allocation: (fields: { readonly step: string; readonly reason: string }) => void
  readonly leaseAcquired: (fields: {
    readonly subnet: string
    readonly publicIp: string
    readonly how: string
    readonly attempts: number
  }) => void
  readonly leaseRenewed: (fields: { readonly subnet: string; readonly ttlSeconds?: number }) => void
  readonly leaseRenews: (fields: { readonly subnet: string; readonly inSeconds: number }) => void
  readonly leaseRecreated: (fields: { readonly subnet: string }) => void
  readonly leaseTaken: (fields: { readonly subnet: string; readonly by: string }) => void
  readonly leaseRewritten: (fields: { readonly subnet: string; readonly found: string; readonly ours: string }) => void
  readonly store: Pick<StoreLog, 'outageStarted' | 'outageEnded'>
  readonly leaseWriteFailed: (error: unknown, fields: { readonly subnet: string }) => void
  readonly storeWriteFailed: (error: unknown) => void
  readonly junkKey: (fault: string, fields: { readonly key: string; readonly reason: string }) => void
  /** The store lost leases that their machines may still hold. */
  readonly leasesLost: (fields: { readonly count: number; readonly keptSeconds: number }) => void
  readonly peerRefused: (cause: string, fields: LeaseFields) => void
  readonly peerIgnored: (cause: string, fields: LeaseFields) => void
  /** Logs the queued warnings about keys and leases: one line for each kind, with a count of the others. */
  readonly flushLeaseWarnings: () => void
  /** A stale overlay route covered the store's address and was removed. */
  readonly storeFreed: (fields: { readonly route: string }) => void
  /** A route that the original flanneld created is managed by this one from now on. */
  readonly routeAdopted: (fields: { readonly route: string }) => void
  readonly peers: (fields: { readonly usable: number; readonly known: number }) => void
  readonly programmed: (fields: {
    readonly seconds: number
    readonly commands: number
    readonly why: 'leases' | 'look'
  }) => void
  readonly repaired: (fields: { readonly commands: readonly string[]; readonly count: number }) => void
  readonly kernelRefused: (fields: { readonly command: string; readonly reason: string }) => void
  readonly lookFailed: (error: unknown) => void
  readonly filterSet: (fields: { readonly why: 'start' | 'repair' | 'change' }) => void
  readonly filterFailed: (error: unknown) => void
  readonly subnetFileWritten: (fields: { readonly subnet: string; readonly mtu: number }) => void
  readonly subnetFileUnreadable: (error: unknown) => void
  readonly subnetFileFailed: (error: unknown) => void
  readonly mtuSmall: (fields: { readonly mtu: number }) => void
  readonly tunnelEnded: (error: unknown, fields: { readonly retryInMs: number }) => void
  readonly tunnelMetrics: (counters: UdpTunnelCounters) => void
  readonly ready: (fields: { readonly peers: number }) => void
  readonly stopped: (fields: { readonly end: string }) => void
}

type LeaseFields = { readonly subnet: string; readonly publicIp: string; readonly reason: string }

type ExternalFields = {
  readonly device: string
  readonly mtu: number
  readonly interfaceAddress: string
  readonly publicIp: string
}

const errorFields = (error: unknown) => ({
  error: describeError(error).join(': '),
  ...(isClusterError(error) ? { code: error.code } : {}),
})

/**
 * Log limit, for each kind and ten minutes, for reactions to changes in the store. It allows for manual setup, and
 * bounds what a hostile writer can cause.
 */
const changesToldMax = 20

/** @param network the name in multi-network mode, otherwise `''`; it labels every metric */
export function createEvents(
  log: Logger,
  meter: Meter,
  network: string,
  clock: Clock,
  storeApi: () => 'v2' | 'v3' = () => 'v2',
): FlannelEvents {
  const limiter = createLogLimiter(clock)
  const logChange = (kind: string, tell: (fields: LogFields) => void, fields: LogFields): void => {
    limiter.add(kind, tell, fields, changesToldMax)
    limiter.flush()
  }
  const store = createStoreLog(log, clock, 'routes stay as they are')
  const labels = { network }
  const metrics = createMetrics(meter)

  return {
    configFound: (fields) => log.info('network configuration found', fields),
    configWarning: (warning) => log.warn('network configuration', { warning }),
    configProblem: (fields) =>
      logChange('config problem', (all) => log.warn('waiting for a valid network configuration', all), {
        ...fields,
        hint: `write it: etcdctl ${storeApi() === 'v3' ? 'put' : 'set'} ${fields.key} '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'`,
      }),
    configChanged(fields) {
      const text = 'the network configuration has changed; this machine still uses the old one'
      const hint = 'restart flanneld, one machine after the other, to use the new one'
      logChange('config change', (all) => log.warn(text, all), { ...fields, hint })
    },
    externalFound: (fields) => log.info('using external interface', fields),
    externalChanged: (fields) => log.warn('the external interface has changed; updating device and lease', fields),
    externalMissing: (error) => log.warn('no usable external interface; keeping the current setup', errorFields(error)),
    allocation: (fields) => logChange('allocation', (all) => log.info('subnet', all), fields),
    leaseAcquired: (fields) => logChange('lease', (all) => log.info('lease acquired', all), fields),
    leaseRenewed(fields) {
      metrics.renewals.add(labels)
      // Rate-limited, because any writer to the store can force a renewal by shortening the TTL.
      logChange('renewal', (all) => log.info('lease renewed', all), fields)
    },
    leaseRenews: (fields) => logChange('renewal to come', (all) => log.debug('lease will be renewed', all), fields),
    leaseRecreated(fields) {
      metrics.lost.add(labels)
      const text = 'the lease of this machine was deleted from the store; written again'
      logChange('recreation', (all) => log.warn(text, all), fields)
    },
    leaseTaken(fields) {
      metrics.lost.add(labels)
      log.error('another machine has taken the subnet of this machine', {
        ...fields,
        hint: 'restart flanneld to get a new subnet, then restart the containers',
      })
    },
    leaseRewritten: (fields) =>
      log.warn(
        'another machine writes the lease of this machine, because it has the same public address; written back',
        {
          ...fields,
          hint: 'give each machine its own public address with --public-ip or --iface',
        },
      ),
    store,
    leaseWriteFailed(error, fields) {
      metrics.failedWrites.add(labels)
      if (store.failed(error, fields)) return
      log.warn('cannot write the lease; the overlay keeps working', { ...fields, ...errorFields(error) })
    },
    storeWriteFailed(error) {
      metrics.failedWrites.add(labels)
      store.failed(error)
    },
    junkKey(fault, fields) {
      metrics.junk.add(labels)
      limiter.add(`junk ${fault}`, (all) => log.warn('ignoring a key that is not a valid lease', all), fields)
    },
    leasesLost(fields) {
      const text = 'leases are missing in the store; giving their machines time to write them again'
      logChange('loss', (all) => log.warn(text, all), fields)
    },
    peerRefused: (cause, fields) => limiter.add(`refused ${cause}`, (all) => log.warn('lease refused', all), fields),
    peerIgnored: (cause, fields) =>
      limiter.add(`ignored ${cause}`, (all) => log.info('lease cannot be used by this machine', all), fields),
    flushLeaseWarnings: limiter.flush,
    storeFreed: (fields) => log.warn('removed an old route that blocked the way to the store', fields),
    routeAdopted: (fields) => log.info('took over a route of the original flannel', fields),
    peers({ usable, known }) {
      metrics.peers.set(usable, labels)
      metrics.leases.set(known, labels)
    },
    programmed(fields) {
      metrics.seconds.observe(fields.seconds, { ...labels, why: fields.why })
      if (fields.commands > 0) log.debug('kernel programmed', fields)
    },
    repaired(fields) {
      metrics.repairs.add(labels, fields.count)
      log.warn('repaired changes that somebody else made in the kernel', fields)
    },
    kernelRefused(fields) {
      metrics.refusals.add(labels)
      // Rate-limited, because a bad lease can cause a command that the kernel always rejects.
      logChange('refusal', (all) => log.warn('the kernel refused a command; trying again', all), fields)
    },
    lookFailed: (error) => log.warn('cannot read the state of the kernel; trying again', errorFields(error)),
    filterSet: (fields) =>
      fields.why === 'repair'
        ? log.warn('repaired missing or changed filter rules', fields)
        : log.info('filter rules written', fields),
    filterFailed: (error) => log.warn('cannot write the filter rules; trying again', errorFields(error)),
    subnetFileWritten: (fields) => log.info('subnet file written', fields),
    subnetFileUnreadable: (error) =>
      log.warn('cannot read the subnet file; continuing without the previous subnet', errorFields(error)),
    subnetFileFailed: (error) => log.warn('cannot update the subnet file; trying again', errorFields(error)),
    mtuSmall: (fields) =>
      log.warn('the MTU left for containers is very small', {
        ...fields,
        hint: 'IPv4 needs 576; raise the MTU of the external interface',
      }),
    tunnelEnded: (error, fields) =>
      log.error('the udp tunnel failed; opening it again', { ...fields, ...errorFields(error) }),
    tunnelMetrics(counters) {
      metrics.sent.set(counters.sentPackets, labels)
      metrics.received.set(counters.receivedPackets, labels)
      for (const [reason, count] of Object.entries(counters.drops)) metrics.drops.set(count, { ...labels, reason })
    },
    ready(fields) {
      metrics.ready.set(1, labels)
      log.info('overlay ready', fields)
    },
    stopped(fields) {
      metrics.ready.set(0, labels)
      log.info('overlay stopped; routes and devices stay in the kernel', fields)
    },
  }
}

function createMetrics(meter: Meter) {
  const names = ['network']
  return {
    peers: meter.gauge('flannel_peers', 'Machines that this machine can send packets to', names),
    leases: meter.gauge('flannel_leases', 'Valid leases of other machines', names),
    ready: meter.gauge('flannel_ready', '1 if the overlay works on this machine, otherwise 0', names),
    renewals: meter.counter('flannel_lease_renewals_total', 'Renewals of the lease', names),
    lost: meter.counter(
      'flannel_lease_lost_total',
      'Times that the lease was deleted or taken by another machine',
      names,
    ),
    failedWrites: meter.counter('flannel_store_write_failures_total', 'Failed writes to the store', names),
    junk: meter.counter('flannel_ignored_keys_total', 'Ignored keys that are not valid leases', names),
    seconds: meter.histogram('flannel_program_seconds', 'Time from a change to the updated kernel', [...names, 'why']),
    repairs: meter.counter('flannel_repairs_total', 'Routes, rules and other objects restored in the kernel', names),
    refusals: meter.counter('flannel_kernel_failures_total', 'Commands that the kernel refused', names),
    drops: meter.gauge('flannel_udp_dropped_packets', 'Packets dropped by the udp data plane', [...names, 'reason']),
    sent: meter.gauge('flannel_udp_sent_packets', 'Packets sent by the udp data plane', names),
    received: meter.gauge('flannel_udp_received_packets', 'Packets received by the udp data plane', names),
  }
}
