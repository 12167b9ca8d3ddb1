/** `rejoin`: replaces this member's copy of the store with a new one from the other members. */
import { urlHostname } from '@cluster/http'
import { siblingUrl } from '@cluster/trust'
import type { Facts } from '../facts.ts'
import { memberUrls } from '../layout.ts'
import { planAdmission } from './admission.ts'
import { checkOldAddress } from './clones.ts'
import { ask, type Plan, refuse, thenRestart } from './plan.ts'
import { hasJoined, isMember, keepsStore, knownPeers } from './settings.ts'

export function planRejoin(facts: Facts): Plan {
  const { machine } = facts
  const { store } = machine.paths
  if (!keepsStore(machine)) return refuse({ kind: isMember(machine) ? 'store-in-etcd' : 'not-a-member' })
  if (!hasJoined(machine)) return refuse({ kind: 'not-made-by-init' })
  const unfit = checkOldAddress(facts)
  if (unfit !== undefined) return unfit
  const urls = knownPeers(machine).map((url) => siblingUrl(url, 'peer', 'join'))
  const { keptAddress, address } = facts
  if (!keptAddress && address === undefined) return ask({ kind: 'address', toward: urls[0] && urlHostname(urls[0]) })
  if (address?.ok === false) return refuse(address.error)
  const wanted = { urls, localAddress: keptAddress ?? address?.value, role: 'new-member', waitsFor: 'none' } as const
  const plan = planAdmission(facts, wanted, ({ steps, address }) =>
    thenRestart(
      machine,
      steps,
      { kind: 'voting', peerUrl: memberUrls(address, machine.port).peer },
      { kind: 'rejoined', store },
    ),
  )
  return plan.kind === 'steps' ? { ...plan, confirmation: { kind: 'rejoin', store } } : plan
}
