/** `readdress`: makes this machine work at its new address, and with the new addresses of the members if those have changed too. */
import { urlHostname } from '@cluster/http'
import { canonicalIpAddress } from '@cluster/prelude'
import { siblingUrl } from '@cluster/trust'
import type { Facts, RequestOf } from '../facts.ts'
import { filesBesideStore, memberUrls } from '../layout.ts'
import type { Step } from '../step.ts'
import { planAdmission } from './admission.ts'
import { checkKeptOut, checkOldAddress } from './clones.ts'
import { ask, type Plan, refuse, thenRestart } from './plan.ts'
import {
  etcdServersOf,
  hasJoined,
  isMember,
  keepsStore,
  knownPeers,
  memberSettings,
  movedSettings,
  peerHost,
} from './settings.ts'

type Move = { readonly given: string | undefined; readonly named: readonly string[]; readonly peers: readonly string[] }

export function planReaddress({ address: given, members = [] }: RequestOf<'readdress'>, facts: Facts): Plan {
  const { machine } = facts
  if (!hasJoined(machine)) return refuse({ kind: 'not-joined', configFile: machine.configFile })
  const invalid = members.find((host) => canonicalIpAddress(host) === undefined)
  if (invalid !== undefined) return refuse({ kind: 'bad-member-address', text: invalid })
  const named = members.flatMap((host) => canonicalIpAddress(host) ?? [])
  const peers = named.length > 0 ? named.map((host) => memberUrls(host, machine.port).peer) : knownPeers(machine)
  return checkKeptOut(facts) ?? (isMember(machine) ? planMemberMove : planAgentMove)({ given, named, peers }, facts)
}

/** An agent gets its certificate from a member. Its key is the proof. */
function planAgentMove({ given, named, peers }: Move, facts: Facts): Plan {
  if (facts.address === undefined) return ask({ kind: 'address', given, toward: peers[0] && urlHostname(peers[0]) })
  if (!facts.address.ok) return refuse(facts.address.error)
  const urls = peers.map((url) => siblingUrl(url, 'peer', 'join'))
  // Members that have just moved are restarting.
  const waitsFor = named.length > 0 ? 'unready-or-closed' : 'unready'
  return planAdmission(
    facts,
    { urls, localAddress: facts.address.value, role: 'agent', waitsFor },
    ({ steps, address }) => thenRestart(facts.machine, steps, { kind: 'healthy' }, { kind: 'readdressed', address }),
  )
}

/** A member issues its own certificate, because the store may have no quorum until it is back. */
function planMemberMove({ given, named, peers }: Move, facts: Facts): Plan {
  const { machine, missingCaKey } = facts
  const unfit = checkOldAddress(facts)
  if (unfit !== undefined) return unfit
  // The default route may lead to another network than that of the members.
  const toward = peers[0] === undefined ? undefined : urlHostname(peers[0])
  if (facts.address === undefined)
    return ask({ kind: 'address', given, current: named, toward, near: peerHost(machine) })
  if (!facts.address.ok) return refuse(facts.address.error)
  if (missingCaKey === undefined) return ask({ kind: 'missingCaKey' })
  if (missingCaKey !== null) return refuse({ kind: 'no-ca-key', path: missingCaKey })
  const address = facts.address.value
  const steps: readonly Step[] = [
    { kind: 'readdress-certificate', address },
    {
      kind: 'write-settings',
      settings: {
        ...movedSettings(machine, address),
        ...memberSettings(machine, address, peers, etcdServersOf(machine)),
      },
    },
    { kind: 'remove', paths: [filesBesideStore(machine.paths.store, machine.paths.trust).peers] },
  ]
  // The store has no quorum until most members have run this procedure, so it does not wait.
  if (named.length > 0 && machine.isManaged)
    return {
      kind: 'steps',
      steps: [...steps, { kind: 'restart-fleetd' }],
      outcome: { kind: 'readdressed-with-others', address },
    }
  return thenRestart(
    machine,
    steps,
    keepsStore(machine) ? { kind: 'voting', peerUrl: memberUrls(address, machine.port).peer } : { kind: 'healthy' },
    { kind: 'readdressed', address },
  )
}
