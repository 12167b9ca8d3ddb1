/** `recover`: makes this member the only one, with the data that it has. */
import type { Facts } from '../facts.ts'
import { filesBesideStore } from '../layout.ts'
import type { Step } from '../step.ts'
import { ask, type Plan, refuse, thenRestart } from './plan.ts'
import { isMember, keepsStore, knownPeers } from './settings.ts'

export function planRecover({ machine, quorum }: Facts): Plan {
  const { store } = machine.paths
  if (!keepsStore(machine)) return refuse({ kind: isMember(machine) ? 'store-in-etcd' : 'not-a-member' })
  if (!machine.hasStoreData) return refuse({ kind: 'store-empty', directory: store })
  // fleetd checks again when it starts, but only at the peer ports, which this machine may be unable to reach.
  if (quorum === undefined) return ask({ kind: 'quorum', peers: knownPeers(machine) })
  if (quorum !== 'absent') return refuse({ kind: quorum === 'present' ? 'has-quorum' : 'fleetd-stopped' })
  const steps: readonly Step[] = [
    { kind: 'remove', paths: [filesBesideStore(store).refusal] },
    { kind: 'request-store', request: 'force' },
  ]
  return { ...thenRestart(machine, steps, { kind: 'alone' }, { kind: 'recovered' }), confirmation: { kind: 'recover' } }
}
