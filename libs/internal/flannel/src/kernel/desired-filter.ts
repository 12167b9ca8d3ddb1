/** Decides the filter rules of a network, and with them which senders reach the overlay. Pure. */
import type { OverlayFirewallConfig } from '@cluster/net-state'
import { formatNet4 } from '@cluster/subnet/internal'
import type { Backend } from '../backends/backend.ts'
import type { LeaseCheckContext, PeerDecision } from '../peers/evaluate-lease.ts'
import type { ResolvedFlannelConfig } from '../settings.ts'

/** Our tunnels, whose senders are checked at their port, and the devices of docker, podman and systemd-nspawn. */
const trustedDevicePrefixes = ['flannel', 'docker', 'br-', 'podman', 'cni-podman', 've-', 'vz-']

/** The rules for these leases. The daemon, `plan` and `check` all get them here. */
export function desiredFilter(
  { backend, network, own, external }: Pick<LeaseCheckContext, 'backend' | 'network' | 'own' | 'external'>,
  decisions: readonly PeerDecision[],
  { masquerade, forward, allowFrom, checkSources }: ResolvedFlannelConfig,
): OverlayFirewallConfig {
  const sources = [...allowFrom, ...decisions.flatMap((decision) => sourcesOf(decision, backend))]
  const tunnel = backend.type === 'udp' && !checkSources ? undefined : backend.tunnel
  const ingress = { sources, underlay: external.device, trustedDevicePrefixes, tunnel }
  return { network: formatNet4(network), subnet: formatNet4(own), masquerade, forward, ingress }
}

/** A peer's address, and its subnet only if its containers' packets arrive outside a tunnel. */
function sourcesOf(decision: PeerDecision, backend: Backend): readonly string[] {
  const { publicIpText, subnet } = decision.lease
  if (subnet.v4 === undefined) return []
  const [address, containers] = [`${publicIpText}/32`, formatNet4(subnet.v4)]
  if (decision.kind === 'peer') return decision.peer.direct === undefined ? [address] : [address, containers]
  // alloc has no peers: the operator routes between the subnets of the valid leases.
  return backend.type === 'alloc' && decision.kind === 'ignored' ? [address, containers] : []
}
