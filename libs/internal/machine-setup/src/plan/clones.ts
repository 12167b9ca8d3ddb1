/** A copy of a machine's disk must not take the place of the original, which still runs. Undefined means: go on. */
import { isIpAddress } from '@cluster/http'
import type { Facts, Machine } from '../facts.ts'
import { ask, type Plan, refuse } from './plan.ts'
import { peerHost } from './settings.ts'

/** Refuses if this machine's fleetd is kept out of the cluster because another live machine has its ID. */
export function checkKeptOut({ machine, keptOut }: Facts): Plan | undefined {
  // Asking a fleetd that is not active would start it by its socket.
  if (!machine.isFleetdActive) return undefined
  if (keptOut === undefined) return ask({ kind: 'keptOut' })
  return keptOut === null ? undefined : refuse({ kind: 'by-fleetd', ...keptOut })
}

/** The IP address of a member's listeners, in a list. A host name follows its machine by itself. */
const listenerAddresses = (machine: Machine): readonly string[] => [peerHost(machine) ?? ''].filter(isIpAddress)

/** Refuses if this member's configured address is another machine's now, and a fleetd with the same ID answers there. */
export function checkOldAddress({ machine, keptAddress, holderAtOldAddress }: Facts): Plan | undefined {
  const url = machine.settings['peer_address']
  const candidates = listenerAddresses(machine)
  if (url === undefined || candidates.length === 0) return undefined
  if (keptAddress === undefined) return ask({ kind: 'keptAddress', candidates })
  if (keptAddress !== null) return undefined
  if (holderAtOldAddress === undefined) return ask({ kind: 'holderAtOldAddress', url })
  return holderAtOldAddress === machine.id ? refuse({ kind: 'clone', url }) : undefined
}
