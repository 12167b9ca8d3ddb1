/** The pairs of machines between which the overlay carries nothing, or only small packets. Pure. */
import type { FleetKnownMachine, MachineOverlay } from './schema.ts'

/** A probe from one machine that the other has not answered. `from` and `to` are machine IDs. */
export type BrokenTunnel = Pick<MachineOverlay['unreached'][number], 'port' | 'size'> & {
  readonly from: string
  readonly to: string
  /** The subnet of `to`. */
  readonly subnet: string
}

/** Each pair once. A machine that is down publishes no subnet, so it is in no pair. */
export function findBrokenTunnels(machines: readonly FleetKnownMachine[]): readonly BrokenTunnel[] {
  const owners = new Map(machines.flatMap(({ id, overlay }) => (overlay ? [[overlay.subnet, id] as const] : [])))
  const pairs = new Map<string, BrokenTunnel>()
  for (const { id: from, overlay } of machines) {
    for (const probe of overlay?.unreached ?? []) {
      const to = owners.get(probe.subnet)
      if (to !== undefined && !pairs.has(`${to} ${from}`)) pairs.set(`${from} ${to}`, { ...probe, from, to })
    }
  }
  return [...pairs.values()]
}

/** What was observed, its likely cause, and the command that examines it on `from`. */
export function describeBrokenTunnel({ from, to, port, size, subnet }: BrokenTunnel) {
  const command = `flanneld check ${subnet}`
  if (size === 'full') {
    const message = `only small packets get from ${from} to ${to} through the overlay (UDP port ${port})`
    return { message, cause: 'the MTU between them is likely lower than that of their interfaces', command }
  }
  const message = `${from} cannot reach ${to} through the overlay (UDP port ${port})`
  return {
    message,
    cause: `a firewall likely drops that port or the probes inside the tunnel, or the overlay does not run on ${to}`,
    command,
  }
}
