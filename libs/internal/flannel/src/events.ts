/** Log lines and metrics of the service: one function per event. */

import { createStoreOutageLog } from '@cluster/kv/internal'
import type { UdpTunnelCounters } from '@cluster/net-state'
import {
  type Clock,
  createLogLimiter,
  describeError,
  isClusterError,
  type Labels,
  type LogFields,
  type Logger,
  type Meter,
} from '@cluster/prelude'
import type { ExternalInterface } from './external.ts'

/** Replacements for the text of some log lines, for a program that must keep the original flanneld's wording. */
export type LogMessageOverrides = {
  readonly [Event in 'configFound' | 'leaseAcquired' | 'leaseRenews' | 'subnetFileWritten' | 'ready' | 'stopped']?: (
    fields: LogFields,
  ) => string
}

export type FlannelEvents = ReturnType<typeof createFlannelEvents>

type SubnetFields = LogFields & { readonly subnet: string }

const errorFields = (error: unknown) => ({
  error: describeError(error).join(': '),
  ...(isClusterError(error) ? { code: error.code } : {}),
})

/**
 * Rate limit for log lines that any etcd client can trigger by writing keys: at most this many of each kind in ten
 * minutes. That is enough for a manual setup, and keeps a hostile client from flooding the log.
 */
const changesLoggedMax = 20

/** @param network the name in multi-network mode, otherwise `''`; it labels every metric */
export function createFlannelEvents(log: Logger, meter: Meter, network: string, clock: Clock, wording: Wording = {}) {
  const { storeApi, messages = {} } = wording
  const limiter = createLogLimiter(clock)
  const limited = (level: keyof Logger, message: string, fields: LogFields, kind = message): void => {
    limiter.add(kind, (all) => log[level](message, all), fields, changesLoggedMax)
    limiter.flush()
  }
  const store = createStoreOutageLog(log, clock, 'routes stay as they are')
  const labels = { network }
  const metrics = createMetrics(meter)
  return {
    ...createKernelEvents(log, metrics, labels),
    store,
    configFound: (fields: LogFields) =>
      log.info(messages.configFound?.(fields) ?? 'network configuration found', fields),
    configWarning: (warning: string) => log.warn('network configuration', { warning }),
    configProblem(fields: { readonly key: string; readonly problem: string }) {
      const verb = storeApi?.() === 'v3' ? 'put' : 'set'
      const hint = `write it: etcdctl ${verb} ${fields.key} '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'`
      limited('warn', 'waiting for a valid network configuration', { ...fields, hint })
    },
    configChanged(key: string) {
      const hint = 'restart flanneld, one machine after the other, to use the new one'
      limited('warn', 'the network configuration has changed; this machine still uses the old one', { key, hint })
    },
    allocation: (fields: LogFields) => limited('info', 'subnet', fields),
    leaseAcquired: (fields: SubnetFields) =>
      limited('info', messages.leaseAcquired?.(fields) ?? 'lease acquired', fields, 'lease'),
    leaseRenewed(fields: SubnetFields) {
      metrics.renewals.add(labels)
      // Rate-limited, because any writer to the store can force a renewal by shortening the TTL.
      limited('info', 'lease renewed', fields)
    },
    leaseRenews(fields: SubnetFields) {
      // Logged at info level only with the original flanneld's wording, because that program logs it at info.
      const message = messages.leaseRenews?.(fields)
      limited(message === undefined ? 'debug' : 'info', message ?? 'lease will be renewed', fields, 'next renewal')
    },
    leaseRecreated(fields: SubnetFields) {
      metrics.lost.add(labels)
      limited('warn', 'the lease of this machine was deleted from the store; written again', fields)
    },
    leaseTaken(fields: SubnetFields) {
      metrics.lost.add(labels)
      const hint = 'restart flanneld to get a new subnet, then restart the containers'
      log.error('another machine has taken the subnet of this machine', { ...fields, hint })
    },
    leaseRewritten(fields: SubnetFields) {
      const text =
        'another machine writes the lease of this machine, because it has the same public address; written back'
      log.warn(text, { ...fields, hint: 'give each machine its own public address with --public-ip or --iface' })
    },
    leaseWriteFailed(error: unknown, fields: SubnetFields) {
      metrics.failedWrites.add(labels)
      if (store.failed(error, fields)) return
      log.warn('cannot write the lease; the overlay keeps working', { ...fields, ...errorFields(error) })
    },
    storeWriteFailed(error: unknown) {
      metrics.failedWrites.add(labels)
      store.failed(error)
    },
    junkKey(fault: string, fields: LogFields) {
      metrics.junk.add(labels)
      limiter.add(`junk ${fault}`, (all) => log.warn('ignoring a key that is not a valid lease', all), fields)
    },
    /** Logs that subnet leases vanished in a wipe or restore of the store, though their machines may still run. */
    leasesLost: (fields: LogFields) =>
      limited('warn', 'leases are missing in the store; giving their machines time to write them again', fields),
    peerRefused: (cause: string, fields: SubnetFields) =>
      limiter.add(`refused ${cause}`, (all) => log.warn('lease refused', all), fields),
    peerIgnored: (cause: string, fields: SubnetFields) =>
      limiter.add(`ignored ${cause}`, (all) => log.info('lease cannot be used by this machine', all), fields),
    /** Logs the queued warnings about keys and leases: one line for each kind, with a count of the others. */
    flushLeaseWarnings: limiter.flush,
    peers({ usable, known }: { readonly usable: number; readonly known: number }) {
      metrics.peers.set(usable, labels)
      metrics.leases.set(known, labels)
    },
    kernelRefused(fields: LogFields) {
      metrics.refusals.add(labels)
      // Rate-limited, because a bad lease can cause a command that the kernel always rejects.
      limited('warn', 'the kernel refused a command; trying again', fields)
    },
    subnetFileWritten: (fields: SubnetFields & { readonly mtu: number }) =>
      log.info(messages.subnetFileWritten?.(fields) ?? 'subnet file written', fields),
    ready(fields: LogFields) {
      metrics.ready.set(1, labels)
      log.info(messages.ready?.(fields) ?? 'overlay ready', fields)
    },
    stopped(fields: LogFields) {
      metrics.ready.set(0, labels)
      log.info(messages.stopped?.(fields) ?? 'overlay stopped; routes and devices stay in the kernel', fields)
    },
  }
}

type Wording = {
  readonly storeApi?: (() => 'v2' | 'v3') | undefined
  readonly messages?: LogMessageOverrides | undefined
}

/** The events of this machine's interfaces, routes, filter rules and files. They need no rate limit. */
function createKernelEvents(log: Logger, metrics: ReturnType<typeof createMetrics>, labels: Labels) {
  const failure = (message: string) => (error: unknown) => log.warn(message, errorFields(error))
  return {
    externalFound: (external: ExternalInterface) => log.info('using external interface', external),
    externalChanged: (external: ExternalInterface) =>
      log.warn('the external interface has changed; updating device and lease', external),
    externalMissing: failure('no usable external interface; keeping the current setup'),
    storeFreed: (route: string) => log.warn('removed an old route that blocked the way to the store', { route }),
    routeAdopted: (route: string) => log.info('took over a route of the original flannel', { route }),
    programmed(fields: { readonly seconds: number; readonly commands: number; readonly why: 'leases' | 'look' }) {
      metrics.seconds.observe(fields.seconds, { ...labels, why: fields.why })
      if (fields.commands > 0) log.debug('kernel programmed', fields)
    },
    repaired(fields: { readonly commands: readonly string[]; readonly count: number }) {
      metrics.repairs.add(labels, fields.count)
      log.warn('repaired changes that somebody else made in the kernel', fields)
    },
    lookFailed: failure('cannot read the state of the kernel; trying again'),
    filterSet(fields: { readonly why: 'start' | 'repair' }) {
      if (fields.why === 'repair') log.warn('repaired missing or changed filter rules', fields)
      else log.info('filter rules written', fields)
    },
    filterFailed: failure('cannot write the filter rules; trying again'),
    subnetFileUnreadable: failure('cannot read the subnet file; continuing without the previous subnet'),
    subnetFileFailed: failure('cannot update the subnet file; trying again'),
    mtuSmall({ mtu }: { readonly mtu: number }) {
      const hint = 'IPv4 needs 576; raise the MTU of the external interface'
      log.warn('the MTU left for containers is very small', { mtu, hint })
    },
    tunnelEnded: (error: unknown, retryInMs: number) =>
      log.error('the udp tunnel failed; opening it again', { retryInMs, ...errorFields(error) }),
    tunnelMetrics(counters: UdpTunnelCounters) {
      metrics.sent.set(counters.sentPackets, labels)
      metrics.received.set(counters.receivedPackets, labels)
      for (const [reason, count] of Object.entries(counters.drops)) metrics.drops.set(count, { ...labels, reason })
    },
  }
}

function createMetrics(meter: Meter) {
  const gauge = (name: string, help: string) => meter.gauge(name, help, ['network'])
  const counter = (name: string, help: string) => meter.counter(name, help, ['network'])
  return {
    peers: gauge('flannel_peers', 'Machines that this machine can send packets to'),
    leases: gauge('flannel_leases', 'Valid leases of other machines'),
    ready: gauge('flannel_ready', '1 if the overlay works on this machine, otherwise 0'),
    renewals: counter('flannel_lease_renewals_total', 'Renewals of the lease'),
    lost: counter('flannel_lease_lost_total', 'Times that the lease was deleted or taken by another machine'),
    failedWrites: counter('flannel_store_write_failures_total', 'Failed writes to the store'),
    junk: counter('flannel_ignored_keys_total', 'Ignored keys that are not valid leases'),
    seconds: meter.histogram('flannel_program_seconds', 'Time from a change to the updated kernel', ['network', 'why']),
    repairs: counter('flannel_repairs_total', 'Routes, rules and other objects restored in the kernel'),
    refusals: counter('flannel_kernel_failures_total', 'Commands that the kernel refused'),
    drops: meter.gauge('flannel_udp_dropped_packets', 'Packets dropped by the udp data plane', ['network', 'reason']),
    sent: gauge('flannel_udp_sent_packets', 'Packets sent by the udp data plane'),
    received: gauge('flannel_udp_received_packets', 'Packets received by the udp data plane'),
  }
}
