/** The DNS names of the cluster, and the members that each resolves to. */
import type { ClusterName } from '@cluster/fleet-api/browser'
import { compareNames } from '@cluster/fleet-ops/internal'
import type { Cluster } from '../cluster.ts'
import { compileFilter } from '../filter.ts'
import type { Status } from '../status.ts'
import { countOf, formatCount, shortUnitName } from '../text.ts'
import { joinedView } from '../view.ts'

type NamesQuery = { readonly q?: string | undefined }
type Member = ClusterName['members'][number]

/** These limits keep a page below 3,000 elements. */
const [namesMax, membersMax] = [30, 150]

export const namesView = joinedView(
  { intervalMs: 1000, read: ({ fleet, signal }) => fleet.listNames(signal) },
  describeNames,
)

/** Names that resolve to nothing come first. */
export function describeNames(cluster: Cluster, all: readonly ClusterName[], { q = '' }: NamesQuery) {
  const matches = compileFilter<ClusterName>(q, {
    names: ({ name, groups }) => [name, ...groups],
    fields: {
      app: ({ application = '' }) => [application],
      machine: ({ members }) => members.map(({ machineId }) => cluster.label(machineId)),
    },
  })
  const matching = all
    .filter(matches)
    .sort((one, other) => Number(isServed(one)) - Number(isServed(other)) || compareNames(one.name, other.name))
  const shown = matching.slice(0, namesMax)
  return {
    headline: headlineOf(all),
    detail:
      'After "fleetctl names setup", a name resolves to the machines of its ready instances, and its SRV records also give their ports.',
    total: all.length,
    names: shown.map((name) => describeName(cluster, name, Math.floor(membersMax / shown.length))),
    omitted: matching.length - shown.length,
    command: 'fleetctl names',
  }
}

const isServed = ({ members }: ClusterName): boolean => members.some(({ isServing }) => isServing)

function headlineOf(all: readonly ClusterName[]): string {
  const empty = all.filter((name) => !isServed(name))
  if (empty.length === 1) return `${empty[0]?.name} has no ready member`
  if (empty.length > 1) return `${countOf(empty.length, 'name')} have no ready member`
  if (all.length < 2) return all[0] === undefined ? 'No unit has a name yet' : `${all[0].name} has a ready instance`
  return `All ${countOf(all.length, 'name')} have ready instances`
}

function describeName(cluster: Cluster, entry: ClusterName, limit: number) {
  const { name, groups, application, conflicts = [], members } = entry
  const ready = members.filter(({ status }) => status === 'ready').length
  const status: Status = {
    tone: !isServed(entry)
      ? 'failed'
      : members.some(({ status }) => status === 'unready')
        ? 'waiting'
        : ready === 0
          ? 'progress'
          : 'ok',
    word: members.length === 0 ? 'No members' : `${formatCount(ready)} of ${formatCount(members.length)} ready`,
  }
  const kept = members.toSorted((one, other) => Number(one.status === 'ready') - Number(other.status === 'ready'))
  const services = members.flatMap(({ ports }) => ports).map((port) => `_${port.name}._${port.protocol}`)
  return {
    name,
    application,
    status,
    /** The prefixes of its SRV records. */
    services: [...new Set(services)].slice(0, 4),
    conflicts: conflicts.map((group) => `${group} has no name, because ${groups[0]} has this one. Rename it.`),
    members: kept
      .slice(0, limit)
      .sort((one, other) => compareNames(one.label, other.label))
      .map((member) => ({
        key: `${member.unit} ${member.machineId}`,
        unit: member.unit,
        text: shortUnitName(member.unit),
        machineId: member.machineId,
        machine: cluster.label(member.machineId),
        endpoints: endpointsOf(member),
        status: memberStatus(member),
      })),
    omitted: Math.max(0, members.length - limit),
  }
}

function endpointsOf({ addresses, ports }: Member): string {
  const numbers = ports.map(({ port, protocol }) => `:${port}${protocol === 'udp' ? '/udp' : ''}`).join(' ')
  return addresses.map((address) => `${address.includes(':') ? `[${address}]` : address}${numbers}`).join(', ')
}

const memberStatus = ({ status, isServing }: Member): Status =>
  status === 'ready'
    ? { tone: 'ok', word: 'Ready' }
    : status === 'unready'
      ? { tone: 'waiting', word: 'Not ready' }
      : { tone: 'progress', word: isServing ? 'Draining, still listed' : 'Draining' }
