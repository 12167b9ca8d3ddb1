/** The status of a running service. Pure. */
import { formatNet4 } from '@cluster/subnet'
import { expiresInSeconds, type InvalidKey, type LeaseCache } from '../leases/known-lease.ts'
import type { NetworkView } from '../leases/network-view.ts'
import type { Membership } from '../membership.ts'
import type { PeerDecision } from '../peers/evaluate-lease.ts'
import type { Service } from '../serve-lease.ts'
import type { FlannelPhase, FlannelStatus, PeerStatus } from './status.ts'

type Held = {
  readonly phase: FlannelPhase
  readonly name: string | undefined
  readonly view: NetworkView
  readonly service: Service | undefined
  readonly membership: Membership | undefined
  readonly isConfigStale: boolean
  readonly nowMs: number
}

/** The status as commands and health checks see it. */
export function statusOf({ phase, name, view, service, membership, isConfigStale, nowMs }: Held): FlannelStatus {
  const awaySinceMs = view.unreachableSinceMs()
  const lookMs = service?.keeper.lastLookMs()
  return {
    phase,
    ready: phase === 'running' && service?.isReady() === true,
    name,
    ...(membership === undefined
      ? {}
      : { network: formatNet4(membership.config.network), backend: membership.config.backendType }),
    ...(service === undefined ? {} : serviceFields(service, nowMs)),
    store: {
      reachable: view.isKnown() && awaySinceMs === undefined,
      ...(awaySinceMs === undefined ? {} : { unreachableSeconds: seconds(nowMs - awaySinceMs) }),
    },
    kernel: {
      ...(lookMs === undefined ? {} : { lastLookSeconds: seconds(nowMs - lookMs) }),
      repairs: service?.keeper.repairs() ?? 0,
      failures: service?.keeper.failures() ?? [],
    },
    peers: service?.decisions().map((decision) => peerStatus(decision, nowMs)) ?? [],
    problems: [
      ...(service?.filterProblem() === undefined ? [] : [`filter rules: ${service.filterProblem()}`]),
      ...invalidKeyProblems(view.book),
      ...(isConfigStale ? ['the network configuration has changed: restart flanneld to use it'] : []),
      ...(service?.holder.isContested() === true
        ? ['another machine has the same public address and writes our lease: give each machine its own']
        : []),
    ],
  }
}

/** Describes the invalid lease keys: one example of each fault, with a count of the others. */
export function invalidKeyProblems({ junk }: Pick<LeaseCache, 'junk'>): readonly string[] {
  const kinds = new Map<string, { readonly first: InvalidKey; readonly more: number }>()
  for (const one of junk.values()) {
    const { first, more } = kinds.get(one.fault) ?? { first: one, more: -1 }
    kinds.set(one.fault, { first, more: more + 1 })
  }
  return [...kinds.values()].map(({ first: { keyText, reason }, more }) =>
    more === 0 ? `${keyText} is ignored: ${reason}` : `${keyText} and ${more} more like it are ignored: ${reason}`,
  )
}

function serviceFields(service: Service, nowMs: number): Partial<FlannelStatus> {
  const { holder, tunnel } = service
  const lease = holder.lease()
  const { device: link, mtu: linkMtu, interfaceAddress, publicIp } = service.external()
  const renewsInSeconds = holder.renewsInSeconds()
  return {
    device: service.device(),
    external: { device: link, mtu: linkMtu, interfaceAddress },
    publicIp,
    mtu: service.mtu(),
    lease: {
      subnet: lease.subnet.v4 === undefined ? '' : formatNet4(lease.subnet.v4),
      key: lease.key,
      expiresInSeconds: expiresInSeconds({ ...lease, readMonotonicMs: lease.atMonotonicMs }, nowMs),
      ...(renewsInSeconds === undefined ? {} : { renewsInSeconds: Math.round(renewsInSeconds) }),
    },
    drops: tunnel?.counters()?.drops,
  }
}

/** The status of one peer. */
export function peerStatus(decision: PeerDecision, nowMs: number): PeerStatus {
  const { lease } = decision
  return {
    subnet: lease.subnetText,
    publicIp: lease.publicIpText,
    backendType: lease.attributes.backendType,
    path: decision.kind !== 'peer' ? 'none' : decision.peer.direct === undefined ? 'tunnel' : 'direct',
    ...(decision.kind === 'peer' ? {} : { reason: decision.reason }),
    lastSeenSeconds: seconds(nowMs - lease.readMonotonicMs),
    expiresInSeconds: expiresInSeconds(lease, nowMs),
  }
}

const seconds = (ms: number): number => Math.round(ms / 1000)
