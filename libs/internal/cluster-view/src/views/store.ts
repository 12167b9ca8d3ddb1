/** The store: how many members may fail, and the certificates and backups that go with it. */

import { canAcknowledge, type FleetStoreMember, type FleetStoreMembership, isQuorumUnknown } from '@cluster/fleet-api'
import {
  assessCluster,
  describeFaultTolerance,
  describeStoreMember,
  formatAge,
  formatUtcMinute,
  type ProblemKind,
  storeMemberAddress,
  undefinedIfNotFound,
} from '@cluster/fleet-ops/internal'
import type { Cluster } from '../cluster.ts'
import { showProblem, showRemedy } from '../remedy.ts'
import type { Status } from '../status.ts'
import { capitalize, countOf, formatCount } from '../text.ts'
import type { View } from '../view.ts'
import { problemTraits } from './attention.ts'
import { describeValidity } from './overview.ts'

const pollMs = 2000
const certificatesMax = 5
const problemsMax = 10
const authorityKinds: readonly ProblemKind[] = ['certificate', 'authority', 'backup']

/** Asks fleetd itself, and does not wait for the replica: the members are known even while the store has no quorum. */
export const storeView: View<undefined, ReturnType<typeof describeStore>> = async function* (context) {
  const { fleet, clock, signal, clusters, connections } = context
  let cluster: Cluster | undefined
  for await (const { kind } of connections()) {
    if (kind === 'loading' || kind === 'paused' || kind === 'disconnected' || kind === 'refused') continue
    if (kind === 'live') for await (cluster of clusters()) break
    const store = await fleet.store(signal).catch(undefinedIfNotFound)
    yield describeStore(store, cluster)
    await clock.sleep(pollMs, signal)
  }
}

export function describeStore(store: FleetStoreMembership | undefined, cluster: Cluster | undefined) {
  const naming = cluster ?? { withLabels: (text: string) => text, argument: (id: string) => id }
  const [headline, ...advice] = store === undefined ? aloneLines : describeFaultTolerance(store)
  const problems = [
    ...assessCluster({ store, unanswered: [] }).problems,
    ...(cluster?.status().problems.filter(({ kind }) => authorityKinds.includes(kind)) ?? []),
  ]
  const voters = store?.members.filter(({ votes }) => votes) ?? []
  const working = `${voters.filter(canAcknowledge).length} of ${countOf(voters.length, 'voting member')}`
  const quorum =
    voters.length === 1
      ? 'It has a single voting member.'
      : `${working} can commit${isQuorumUnknown(voters) ? ' as far as this machine sees' : ''}, and a change needs ${Math.floor(voters.length / 2) + 1}.`
  return {
    headline,
    detail:
      store === undefined
        ? 'One fleetd keeps the store by itself. Running units do not depend on it.'
        : `${quorum}${store.isExternal ? ' The store runs outside fleetd.' : ''}`,
    advice: advice.map((remedy) => showRemedy(naming, remedy)),
    problems: problems.slice(0, problemsMax).map((problem) => {
      const remedy = problem.remedy.command === command ? {} : problem.remedy
      return showProblem(naming, { ...problem, remedy }, problemTraits[problem.kind][1])
    }),
    moreProblems: Math.max(0, problems.length - problemsMax),
    members: (store?.members ?? []).map((member) => ({
      id: member.id,
      name: naming.withLabels(member.name) || member.id,
      machineId: cluster?.machines.has(member.name) ? member.name : undefined,
      address: storeMemberAddress(member),
      status: memberStatus(member),
    })),
    authority: cluster && describeAuthority(cluster),
    command,
    changes: [
      ...(store === undefined || store.isExternal
        ? []
        : [
            { text: 'Add a member to the store', command: 'fleetctl token create --store' },
            { text: 'Remove a member permanently', command: 'fleetctl store remove MACHINE' },
          ]),
      { text: 'Make a backup now', command: 'fleetctl backup cluster.backup' },
      { text: 'Save the key that decrypts backups', command: 'fleetctl backup key > backup.key' },
      { text: 'List all certificates', command: 'fleetctl machine certificates' },
      { text: 'Replace the CA', command: 'fleetctl cluster rotate-ca' },
    ],
  }
}

const command = 'fleetctl store'
const aloneLines = ['The store has no other members'] as const

function memberStatus(member: FleetStoreMember): Status {
  const tone = !canAcknowledge(member) ? (member.name === '' ? 'waiting' : 'failed') : member.votes ? 'ok' : 'progress'
  return { tone, word: capitalize(describeStoreMember(member)) }
}

function describeAuthority({ details: { certificates }, label, nowMs }: Cluster) {
  if (certificates.length === 0) return 'none' as const
  const left = (time: string, isOverdue: boolean): Status => {
    const { text, tone = 'ok' } = describeValidity(Date.parse(time) - nowMs, isOverdue)
    return { tone, word: capitalize(text) }
  }
  const caNotAfter = certificates[0]?.caNotAfter
  const shown =
    certificates.length > certificatesMax
      ? `The ${certificatesMax} of ${formatCount(certificates.length)} that expire first. `
      : ''
  return {
    note: `${shown}${caNotAfter === undefined ? '' : `The CA is valid until ${caNotAfter.slice(0, 10)}.`}`,
    certificates: certificates
      .toSorted((one, other) => Date.parse(one.notAfter) - Date.parse(other.notAfter))
      .slice(0, certificatesMax)
      .map(({ machineId, notAfter, isOverdue }) => ({
        machineId,
        name: label(machineId),
        time: formatUtcMinute(notAfter),
        status: left(notAfter, isOverdue),
      })),
    backups: certificates.flatMap(({ machineId, backup }) => {
      if (backup === undefined) return []
      const { at, isOverdue, error } = backup
      const age = at === undefined ? 'None yet' : `Made ${formatAge(nowMs - Date.parse(at))} ago`
      const status: Status =
        error !== undefined
          ? { tone: 'failed', word: 'The last one failed' }
          : isOverdue
            ? { tone: 'waiting', word: 'Overdue' }
            : { tone: at === undefined ? 'idle' : 'ok', word: age }
      return { machineId, name: label(machineId), time: at === undefined ? '' : formatUtcMinute(at), status }
    }),
  }
}
