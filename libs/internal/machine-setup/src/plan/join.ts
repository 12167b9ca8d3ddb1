/** `join`: makes this machine work in the cluster of a token, at the address that it has now and with the members that there are now. */
import { isIpAddress, urlHostname } from '@cluster/http'
import { canonicalIpAddress } from '@cluster/prelude'
import type { JoinCheck, JoinToken } from '@cluster/trust'
import type { Facts, Machine, RequestOf } from '../facts.ts'
import { memberUrls, portsFrom, trustFiles } from '../layout.ts'
import type { Notice } from '../outcome.ts'
import type { Step } from '../step.ts'
import { planAdmission } from './admission.ts'
import { checkKeptOut } from './clones.ts'
import { leaveStore } from './migrate.ts'
import { ask, ifManaged, type Plan, type Refused, refuse } from './plan.ts'
import {
  formerAddresses,
  hasJoined,
  holdsOwnCertificate,
  isCaRetired,
  isMember,
  keepsStore,
  refuseConfiguredStore,
} from './settings.ts'

/** Clocks that differ by more than this are reported. */
const skewMsMax = 60_000

export function planJoin(request: RequestOf<'join'>, facts: Facts): Plan {
  const { machine, token, check } = facts
  const given = request.address
  // The text may be a token, whose secret must not be printed.
  if (given !== undefined && canonicalIpAddress(given) === undefined)
    return refuse({ kind: 'not-an-ip-address', text: given.replace(/#.*/s, '#…') })
  const unfit = hasJoined(machine) ? checkKeptOut(facts) : refuseOtherStore(machine)
  // A machine of a classic cluster may follow that to its new store, which only a member can tell.
  const mayFollow =
    !hasJoined(machine) && !keepsStore(machine) && (machine.isFleetdActive || 'etcd_servers' in machine.settings)
  if (unfit !== undefined && (!mayFollow || (check !== undefined && check.isMigrating !== true))) return unfit
  if (token === undefined) return ask({ kind: 'token' })
  if (token.role !== 'member' && (request.needsStore || (isMember(machine) && holdsOwnCertificate(machine))))
    return refuse({ kind: 'agent-token' })

  if (facts.address === undefined) {
    const toward = urlHostname(token.url)
    // A restored cluster may have the other address family.
    const isUsable = (one: string) => isIpAddress(one) && one.includes(':') === toward.includes(':')
    return ask({ kind: 'address', given, current: formerAddresses(machine).filter(isUsable), toward })
  }
  // An agent may name the outer address of its NAT. The check below must confirm it.
  const outer = facts.address.ok || token.role === 'member' ? undefined : given && canonicalIpAddress(given)
  if (!facts.address.ok && outer === undefined) return refuse(facts.address.error)
  const localAddress = facts.address.ok ? facts.address.value : undefined

  if (hasJoined(machine) && !request.isForced) {
    if (facts.isForeignToken === undefined) return ask({ kind: 'isForeignToken', token, localAddress })
    if (facts.isForeignToken) return refuse({ kind: 'other-cluster', url: token.url })
  }
  if (check === undefined) return ask({ kind: 'check', token, localAddress })
  if (!facts.address.ok && check.address !== outer) return refuse(facts.address.error)
  if (token.role === 'member' && localAddress !== undefined && check.address !== localAddress)
    return refuse({ kind: 'member-behind-nat', address: localAddress, outer: check.address })
  const misplaced = refuseTakenPlace(machine, token, check)
  if (misplaced !== undefined) return misplaced
  const { address } = check
  if (facts.unusablePorts === undefined) {
    const ports = token.role === 'member' ? portsFrom(machine.port) : []
    return ask({ kind: 'unusablePorts', token, localAddress, address, ports, acceptsUsedPorts: isMember(machine) })
  }
  const [unusable] = facts.unusablePorts
  if (unusable !== undefined) return refuse({ kind: 'cannot-listen', address, ...unusable })
  return planEntry(facts, token, check, localAddress)
}

function planEntry(
  facts: Facts,
  token: JoinToken,
  check: NonNullable<Facts['check']>,
  localAddress: string | undefined,
): Plan {
  const { machine, admission } = facts
  const { address, skewMs } = check
  const notices: readonly Notice[] = [
    ...(skewMs > skewMsMax ? [{ kind: 'clock-skew', skewMs } as const] : []),
    ...(hasJoined(machine) && isCaRetired(machine, token.fingerprints) ? [{ kind: 'retired-ca' } as const] : []),
  ]
  const more = localAddress === undefined ? { public_ip: address } : {}
  const wanted = { urls: [token.url], localAddress, role: token.role, waitsFor: 'none', settings: more } as const
  // A token is the operator's word that its cluster is the right one, even if that has gone back.
  const forget: readonly Step[] = machine.hasSeenStore
    ? [{ kind: 'remove', paths: [trustFiles(machine.paths.trust).storeHistory] }]
    : []
  return planAdmission({ machine, admission }, wanted, (entry) => {
    // A fleetd that has failed to start stays for seconds to tell why. A later "systemctl start" would share that failure.
    const restarts =
      (hasJoined(machine) || check.isMigrating === true) &&
      (entry.isChanged || (machine.isManaged && !machine.isFleetdActive))
    return {
      kind: 'steps',
      notices,
      steps: [
        ...entry.steps,
        ...(entry.etcdServers === undefined ? [] : leaveStore(machine)),
        ...forget,
        ...(restarts ? ifManaged(machine, { kind: 'restart-fleetd' }) : []),
      ],
      outcome: {
        kind: 'joined',
        url: token.url,
        address: entry.address,
        isMember: token.role === 'member',
        isUnchanged: hasJoined(machine) && !entry.isChanged,
        successorOf: entry.machine === machine.id ? undefined : entry.machine,
        needsRestart: restarts && !machine.isManaged,
      },
    }
  })
}

function refuseOtherStore(machine: Machine): Refused | undefined {
  // Programs on this machine would go on writing to a kvd that no other machine sees.
  const hasKvd = machine.kvd.isActive || machine.kvd.isEnabled
  const isInUse = hasKvd || machine.isFleetdActive
  return isInUse ? refuse({ kind: 'store-in-use', program: hasKvd ? 'kvd' : 'fleetd' }) : refuseConfiguredStore(machine)
}

/** Refuses if a member has this machine's ID at another address, or its address with another ID. */
function refuseTakenPlace(machine: Machine, token: JoinToken, { address, members }: JoinCheck): Refused | undefined {
  if (isMember(machine) && machine.settings['join_listen'] === token.url && urlHostname(token.url) === address)
    return refuse({ kind: 'own-token' })
  const { peer } = memberUrls(address, machine.port)
  const original = members.find(({ name, peerUrl, isUp }) => name === machine.id && isUp && peerUrl !== peer)
  if (original !== undefined) return refuse({ kind: 'clone', url: original.peerUrl })
  const former = members.find(({ name, peerUrl }) => peerUrl === peer && ![machine.id, ''].includes(name))
  if (token.role === 'member' && former !== undefined)
    return refuse({ kind: 'address-of-member', member: former.name, address })
  return undefined
}
