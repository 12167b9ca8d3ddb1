/** The reboot queue: which machine has the slot, and why the others wait. */

import type { FleetReboot } from '@cluster/fleet-api'
import { formatAge, joinTruncated } from '@cluster/fleet-ops/internal'
import type { Action } from '../actions.ts'
import type { Cluster } from '../cluster.ts'
import { rebootStages, rebootText } from '../reboot-text.ts'
import { showProblem } from '../remedy.ts'
import type { Status } from '../status.ts'
import { countOf, formatCount, shortUnitName } from '../text.ts'
import { joinedView } from '../view.ts'

const rowsMax = 50

/** The stream has the entries but not their order, so fleetd is asked whenever a machine has changed. */
export const rebootsView = joinedView(
  { intervalMs: 10_000, read: ({ fleet, signal }) => fleet.listReboots(signal), keyOf: ({ machines }) => machines },
  describeReboots,
)

const sources = new Map(Object.entries({ 'reboot-required': 'for /run/reboot-required', fleetlock: 'by FleetLock' }))

function describeReboots(cluster: Cluster, queue: readonly FleetReboot[], _query: undefined) {
  const problems = cluster.status().problems.filter(({ kind }) => kind === 'reboot')
  const stuck = problems.map(({ about = '' }) => about)
  const queued = new Set(queue.map(({ machineId }) => machineId))
  const up = [...cluster.machineRanks().keys()].filter((id) => cluster.upMachines().has(id))
  const action = (kind: 'reboot' | 'cancel-reboot', machines: readonly string[]): Action => ({
    kind,
    machines,
    isAll: true,
  })
  return {
    headline: headlineOf(cluster, queue, stuck),
    detail:
      'Machines reboot in turn, the leader last. Each is drained first, and the next begins when all is ready again.',
    problems: problems.map((problem) => showProblem(cluster, problem, 'failed')),
    stages: Object.values(rebootStages),
    rows: queue.slice(0, rowsMax).map((reboot) => {
      const { machineId, state, user, source = '', isForced, units = [] } = reboot
      const tone = stuck.includes(machineId) ? 'failed' : state === 'wanted' ? 'idle' : 'progress'
      const by = user === undefined ? sources.get(source) : `by ${user}`
      return {
        machineId,
        label: cluster.label(machineId),
        status: { tone, word: rebootStages[state].word } satisfies Status,
        /** The index in `stages`. */
        stage: Object.keys(rebootStages).indexOf(state),
        text: rebootText(cluster, reboot),
        note: [
          `${isForced ? 'Forced' : 'Requested'} ${formatAge(cluster.nowMs - reboot.requestedAtMs)} ago${by ? ` ${by}` : ''}`,
          ...(units.length > 0 ? [`down meanwhile: ${joinTruncated(units.map(shortUnitName), 4)}`] : []),
        ].join(' · '),
        cancel: { kind: 'cancel-reboot', machines: [machineId] } satisfies Action,
      }
    }),
    omitted: Math.max(0, queue.length - rowsMax),
    rebootAll: up.some((id) => !queued.has(id)) ? action('reboot', up) : undefined,
    cancelAll: queue.length > 1 ? action('cancel-reboot', [...queued]) : undefined,
    command: 'fleetctl reboot',
    changes: [
      { text: 'Reboot some machines in turn', command: 'fleetctl reboot MACHINE...' },
      { text: 'Continue although instances are down', command: 'fleetctl reboot --force MACHINE' },
    ],
  }
}

function headlineOf({ label }: Cluster, queue: readonly FleetReboot[], stuck: readonly string[]): string {
  if (stuck[0] !== undefined) return `The reboot of ${label(stuck[0])} is stuck`
  const holders = queue.filter(({ state }) => state !== 'wanted')
  const waiting = queue.length - holders.length
  const subject = ([first, ...others]: readonly FleetReboot[]): string =>
    others.length === 0 ? `${label(first?.machineId ?? '')} is` : `${countOf(others.length + 1, 'machine')} are`
  if (holders.length === 0) return waiting === 0 ? 'The reboot queue is empty' : `${subject(queue)} queued for a reboot`
  const rest = waiting === 0 ? '' : `, and ${formatCount(waiting)} more ${waiting === 1 ? 'is' : 'are'} queued`
  return `${subject(holders)} rebooting${rest}`
}
