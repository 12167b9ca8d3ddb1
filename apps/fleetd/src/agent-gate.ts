/** Holds clients of `store_listen` that show an agent's certificate to `agentRights` and their room, and has their refusals written down. */
import { createAgentRoom, decideForAgent } from '@cluster/auth'
import { type AuditEntry, createKeyspace } from '@cluster/fleet'
import type { Gate } from '@cluster/kv-server'
import { byteStringOf, textOf } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { formatIp4, parseAttributes } from '@cluster/subnet'
import { overlayPrefix } from './config.ts'

export function createAgentGate(prefix: string, audit: ((entry: AuditEntry) => void) | undefined): Gate {
  const fleet = byteStringOf(createKeyspace(prefix).prefix)
  const room = createAgentRoom()
  return ({ peer, method }) => {
    if (peer.kind !== 'tcp' || peer.certificate?.role?.role !== 'agent') return undefined
    const { role, addresses = [] } = peer.certificate
    // Read as the other machines will read it: a lease may name its address twice, or in other letters.
    const isOwnLease = (value: string): boolean => {
      const lease = parseAttributes(textOf(value))
      return lease !== undefined && addresses.includes(formatIp4(lease.publicIp))
    }
    return (request, valueAt) => {
      const facts = { machine: byteStringOf(role.holder), fleet, overlay: overlayPrefix, valueAt, isOwnLease }
      const right = decideForAgent(request, facts)
      const { kind, rule } = right.kind === 'allow' ? room(request, facts, systemClock.monotonicMs()) : right
      if (kind === 'allow') return undefined
      const path = textOf(request.kind === 'route' ? request.path : `/v2/keys${request.key}`)
      audit?.({ user: `fleetd on ${role.holder}`, address: peer.address, method, path, status: 401, rule })
      return rule
    }
  }
}
