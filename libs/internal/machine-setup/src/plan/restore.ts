/** `restore`: this machine becomes the first member of the cluster in a backup. */
import type { ClusterBackup } from '@cluster/trust'
import type { Facts, Machine, RequestOf } from '../facts.ts'
import { filesBesideStore } from '../layout.ts'
import type { Step } from '../step.ts'
import { ask, ifManaged, type Plan, refuse, stopFleetd, trySystemctl } from './plan.ts'
import {
  baseSettings,
  formerAddresses,
  hasJoined,
  isCaRetired,
  memberSettings,
  refuseConfiguredStore,
} from './settings.ts'

type Member = ClusterBackup['members'][number]

export function planRestore(request: RequestOf<'restore'>, facts: Facts): Plan {
  const { machine, liveMembers } = facts
  const isInUse = hasJoined(machine) || machine.hasStoreData || machine.isFleetdActive
  if (!request.isForced) {
    const taken = isInUse ? refuse({ kind: 'has-cluster' }) : refuseConfiguredStore(machine)
    if (taken !== undefined) return taken
  }
  if (facts.backup === undefined) return ask({ kind: 'backup', request })
  if (!facts.backup.ok) return refuse(facts.backup.error)
  const backup = facts.backup.value
  const { members } = backup
  const addresses = members.flatMap(({ address }) => address ?? [])
  if (facts.address === undefined) {
    // A machine that has been in the cluster stays in the cluster's network, whatever its default route.
    const given = request.address ?? (hasJoined(machine) ? undefined : machine.settings['public_ip'])
    return ask({ kind: 'address', given, current: [...formerAddresses(machine), ...addresses], near: addresses[0] })
  }
  if (!facts.address.ok) return refuse(facts.address.error)
  const address = facts.address.value
  const predecessor = choosePredecessor(members, machine)
  if (predecessor === undefined) return refuse({ kind: 'backup-without-members' })
  if (liveMembers === undefined) {
    const others = addresses.filter((one) => one !== address)
    return ask({ kind: 'liveMembers', addresses: others, machines: members.map((one) => one.machine) })
  }
  // Two clusters would run the same units.
  if (liveMembers.length > 0) return refuse({ kind: 'cluster-still-runs', addresses: liveMembers })

  const { createdAtMs, caAgeMs } = backup
  const vacant = members.filter((one) => one.machine !== predecessor.machine).map(named)
  const fingerprints = backup.keyring.authorities.map(({ certificate }) => certificate.fingerprint)
  const replaces = vacant.map((one) => one.machine)
  return {
    kind: 'steps',
    confirmation: {
      kind: 'restore',
      createdAtMs,
      replacesStore: isInUse,
      fingerprints,
      caAgeMs,
      isCaRetired: isCaRetired(machine, fingerprints),
    },
    steps: [
      ...replaceState(machine, predecessor.machine, address),
      ...ifManaged(machine, { kind: 'restart-fleetd' }, { kind: 'wait', goal: { kind: 'restored' } }),
      ...(replaces.length > 0 ? ifManaged(machine, { kind: 'create-token', replaces }) : []),
    ],
    outcome: { kind: 'restored', createdAtMs, predecessor: named(predecessor), vacant, isStarted: machine.isManaged },
  }
}

function replaceState(machine: Machine, id: string, address: string): readonly Step[] {
  const { store, trust } = machine.paths
  // The steps that can fail for lack of room come first, and under a temporary name.
  const staged = `${store}.partial`
  const { request, refusal, peers } = filesBesideStore(store)
  const removeStaged: Step = { kind: 'remove', paths: [staged] }
  return [
    removeStaged,
    { kind: 'attempt', steps: [{ kind: 'write-backup', directory: staged }], undo: [removeStaged] },
    ...ifManaged(machine, stopFleetd, trySystemctl('disable', '--now', 'kvd.service')),
    { kind: 'remove', paths: [request, refusal, peers] },
    { kind: 'move-aside', path: store },
    { kind: 'move-aside', path: trust },
    { kind: 'found-cluster', machine: id, address, ca: 'backup' },
    { kind: 'rename', from: staged, to: store },
    {
      kind: 'write-settings',
      settings: { ...baseSettings(machine, id, address), ...memberSettings(machine, address) },
    },
  ]
}

/** The former member whose ID, labels and units this machine takes over: itself, its namesake, or the backup's author. */
const choosePredecessor = (members: readonly Member[], { id, hostName }: Machine): Member | undefined =>
  members.find(({ machine }) => machine === id) ?? members.find((one) => one.hostName === hostName) ?? members[0]

const named = ({ machine, hostName }: Member) => ({ machine, name: hostName ?? machine })
