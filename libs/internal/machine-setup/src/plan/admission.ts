/** What `join`, `rejoin` and `readdress` share: a certificate from a member, a place in the store, and fleet.conf. */
import { err, ok, type Result } from '@cluster/prelude'
import { etcdDirectoryIn, type JoinPreview } from '@cluster/trust'
import type { Admission, Application, Facts, Machine } from '../facts.ts'
import type { Settings } from '../fleet-conf.ts'
import { filesBesideStore, memberUrls, trustFiles } from '../layout.ts'
import type { Refusal } from '../refusal.ts'
import type { Step } from '../step.ts'
import { ask, type Plan, refuse } from './plan.ts'
import {
  agentSettings,
  baseSettings,
  etcdServersOf,
  formerAddresses,
  hasJoined,
  holdsOwnCertificate,
  memberSettings,
  withoutClassicStore,
} from './settings.ts'

/** `new-member` gives up the machine's copy of the store, even if that could go on. */
type Role = 'agent' | 'member' | 'new-member'

type Entry = JoinPreview & {
  readonly steps: readonly Step[]
  /** Whether a fleetd that runs must restart. */
  readonly isChanged: boolean
}

/**
 * Plans the way into the cluster, and lets `finish` add the end of the procedure. It is called twice for a real run: with
 * the member's preview, and after the certificate has been granted.
 */
export function planAdmission(
  { machine, admission }: Pick<Facts, 'machine'> & { readonly admission?: Admission | undefined },
  wanted: Omit<Application, 'needsNewKey'> & { readonly role: Role; readonly settings?: Settings },
  finish: (entry: Entry) => Plan,
): Plan {
  const { role, settings = {}, ...rest } = wanted
  // A machine that a token gave another ID, and that failed before it wrote fleet.conf, is no clone.
  // A damaged certificate does not show that the key is another machine's.
  const needsNewKey = hasJoined(machine) && machine.certificate?.holder !== undefined && !holdsOwnCertificate(machine)
  const application = { ...rest, needsNewKey }
  if (admission === undefined) return ask({ kind: 'admission', application })
  if (admission.kind === 'failed') {
    const { failures, isUnready } = admission
    const isMember = role !== 'agent'
    return refuse(isUnready ? { kind: 'members-not-ready', failures, isMember } : { kind: 'not-admitted', failures })
  }
  const obtain: readonly Step[] = admission.kind === 'granted' ? [] : [{ kind: 'obtain-certificate', application }]
  const entering =
    role === 'agent'
      ? ok([])
      : admission.etcdServers === undefined
        ? enterStore(machine, admission, role === 'new-member')
        : ok(enterEtcd(machine, admission.etcdServers))
  if (!entering.ok) return refuse(entering.error)
  const changes = [...entering.value, ...configure(machine, admission, role, settings)]
  // An agent's address is in no setting, but fleetd reads it only at its start.
  const isChanged = changes.length > 0 || (machine.certificate?.address ?? admission.address) !== admission.address
  const plan = finish({ ...admission, steps: [...obtain, ...changes], isChanged })
  if (plan.kind !== 'steps' || admission.address === (wanted.localAddress ?? admission.address)) return plan
  // A `public_ip` with the former address moves to the new one.
  const isConfirmed = [admission.address, ...formerAddresses(machine)].includes(machine.settings['public_ip'] ?? '')
  const notice = { kind: 'behind-nat', outer: admission.address } as const
  return isConfirmed ? plan : { ...plan, notices: [...(plan.notices ?? []), notice] }
}

/** A token also brings the present credentials to a machine that is a member already. */
function enterEtcd(machine: Machine, etcdServers: readonly string[]): readonly Step[] {
  const isSame = isSameList(etcdServersOf(machine).join(), etcdServers.join())
  const forget: Step = { kind: 'remove', paths: [etcdDirectoryIn(machine.paths.trust)] }
  return [...(isSame ? [] : [forget]), { kind: 'write-etcd-credentials' }]
}

/** Adds this machine to the store's members, unless it is one and has its data. */
function enterStore(machine: Machine, joined: JoinPreview, givesUpData: boolean): Result<readonly Step[], Refusal> {
  const { members } = joined
  const { peer } = memberUrls(joined.address, machine.port)
  const listed = members.find(({ name }) => name === joined.machine)
  // A member that has been added, but has not started or not caught up, has no name yet.
  const added = members.find(({ name, peerUrl }) => name === '' && peerUrl === peer)
  const keepsPlace = listed === undefined ? added !== undefined : machine.hasStoreData
  if (keepsPlace && !givesUpData && !hasOtherHistory(machine, joined)) return ok([])
  const endpoints = members.flatMap(({ name, clientUrl, isUp }) =>
    isUp && name !== joined.machine ? (clientUrl ?? []) : [],
  )
  if (endpoints.length === 0) return err({ kind: 'no-member-up' })
  const old = listed ?? added
  return ok([
    ...(old === undefined ? [] : [{ kind: 'remove-member', endpoints, id: old.id } as const]),
    // Requested before the addition, so that a crash in between cannot leave old data under a new member.
    { kind: 'request-store', request: 'reset' },
    { kind: 'add-member', endpoints, peerUrl: peer },
  ])
}

/** Whether the machine's copy of the store is from the past, or from a cluster that has none of these other members. */
function hasOtherHistory({ fence, storeMemberIds }: Machine, { machine, members }: JoinPreview): boolean {
  const others = members.filter(({ name }) => name !== machine && name !== '')
  const isApart =
    storeMemberIds !== undefined && others.length > 0 && !others.some(({ id }) => storeMemberIds.includes(id))
  return fence !== undefined || isApart
}

function configure(machine: Machine, joined: JoinPreview, role: Role, more: Settings): readonly Step[] {
  const { address, members, etcdServers } = joined
  const { trust, store } = machine.paths
  const otherPeers = members.flatMap(({ name, peerUrl }) => (name === joined.machine ? [] : peerUrl))
  const settings = {
    ...(!hasJoined(machine) && machine.settings['etcd_servers'] !== undefined && withoutClassicStore),
    ...baseSettings(machine, joined.machine, address),
    ...(role === 'agent'
      ? agentSettings(members.flatMap(({ clientUrl }) => clientUrl ?? []))
      : memberSettings(machine, address, otherPeers, etcdServers)),
    ...more,
  }
  const leavesEtcd = etcdServersOf(machine).length > 0 && etcdServers === undefined
  if (Object.entries(settings).every(([key, value]) => isSameList(machine.settings[key], value))) return []
  return [
    { kind: 'write-settings', settings },
    // The saved lists would take precedence, and may name only members that are gone.
    {
      kind: 'remove',
      paths: [
        trustFiles(trust).storeMembers,
        filesBesideStore(store, trust).peers,
        ...(leavesEtcd ? [etcdDirectoryIn(trust)] : []),
      ],
    },
  ]
}

const isSameList = (one: string | undefined, other: string | undefined): boolean =>
  one?.split(',').sort().join() === other?.split(',').sort().join()
