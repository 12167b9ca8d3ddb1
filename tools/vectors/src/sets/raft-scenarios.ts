/**
 * Recorded from etcd's Raft library: commands to members, disks and network → each member's state after each command.
 * Fields in which correct implementations may differ are listed in the step's `free`, and are not compared.
 */
import type { ProposalResult, Raft } from '@cluster/raft'
import { differences } from '../differences.ts'
import { objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { recordedConfiguration } from '../replay/raft-configuration.ts'
import { ScriptedRaftCluster } from '../replay/raft-world.ts'
import type { Difference, VectorFolder, VectorSet } from '../vector-set.ts'

export const raftScenarios: VectorSet = {
  name: 'raft-scenarios',
  cases: (folder) =>
    recordedIn(folder).flatMap(({ file, cases }) =>
      cases
        .filter((recorded) => missingFeature(recorded) === undefined)
        .map((recorded) => ({ name: `${file}: ${textIn(recorded, 'name')}`, run: () => compareScenario(recorded) })),
    ),
  notes: (folder) =>
    recordedIn(folder).flatMap(({ file, cases }) =>
      cases.flatMap((recorded) => {
        const name = textIn(recorded, 'name')
        const feature = missingFeature(recorded)
        if (feature !== undefined) return [`${file}: ${name}: left out, ${feature}`]
        const choice = ownChoices[name]
        return choice === undefined ? [] : [`${file}: ${name}: compared at its end, ${choice}`]
      }),
    ),
}

const recordedIn = (folder: VectorFolder) => recordedFiles(folder, ['settings', 'nodes', 'steps'])

function missingFeature(recorded: RecordedCase): string | undefined {
  const settings = objectIn(recorded, 'settings')
  if (settings['uncheckedChanges'] === true) return 'ours checks every membership change'
  if (settings['leaseReads'] === true) return 'ours has no reads by lease'
  // This scenario's commands deliver vote requests that our Raft has not sent yet at that point.
  if (recorded['name'] === 'late word from the disk') return 'ours asks for votes only when its own is durable'
  return undefined
}

/**
 * Cases in which our core makes a choice that the recorded `free` fields do not cover, with the reason. Only the state
 * after the last command is compared.
 */
const ownChoices: Readonly<Record<string, string>> = {
  'both 7': 'ours sends entries together that came while the disk was hanging',
}

/** Replays a scenario and stops at the first command with differences, because later ones would follow from it. */
function compareScenario(recorded: RecordedCase): readonly Difference[] {
  const world = new ScriptedRaftCluster(recorded)
  const steps = objectsIn(recorded, 'steps')
  const firstCompared = Object.hasOwn(ownChoices, textIn(recorded, 'name')) ? steps.length - 1 : 0
  for (const [index, step] of steps.entries()) {
    const command = objectIn(step, 'command')
    const { outcome, reads } = world.run(command)
    if (index < firstCompared) continue
    const free = objectIn(step, 'free')
    const at = `steps[${index}] ${JSON.stringify(command)}`
    const found = [
      ...(isFree(free, 'command', 'result') ? [] : compareResult(step, outcome, at)),
      ...(isFree(free, 'command', 'reads') ? [] : differences(step['reads'] ?? [], reads, `${at} reads`)),
      ...Object.keys(objectIn(step, 'nodes')).flatMap((id) => {
        const expected = objectIn(objectIn(step, 'nodes'), id)
        const raft = world.machine(id)?.raft
        if (raft === undefined) return differences(expected['role'], 'down', `${at} node ${id} role`)
        const actual = viewOf(raft)
        return [
          ...Object.keys(actual)
            .filter((field) => !isFree(free, id, field))
            .flatMap((field) => differences(expected[field], actual[field], `${at} node ${id} ${field}`)),
          ...(isFree(free, id, 'log') ? [] : compareLog(expected, raft, `${at} node ${id} log`)),
        ]
      }),
    ]
    if (found.length > 0) return found
  }
  return []
}

const isFree = (free: RecordedCase, of: string, field: string): boolean => {
  const fields = free[of]
  return Array.isArray(fields) && fields.includes(field)
}

const roles = {
  follower: 'follower',
  'pre-candidate': 'preCandidate',
  candidate: 'candidate',
  leader: 'leader',
} as const

function viewOf({ status }: Raft): RecordedCase {
  const { role, votedFor, commit, configuration } = status
  return {
    role: roles[role.kind],
    term: role.term,
    vote: Number(votedFor ?? 0),
    leader: Number(role.leader ?? 0),
    commit,
    conf: recordedConfiguration(configuration),
  }
}

/** The last entry, and the terms of all entries that both logs still hold. */
function compareLog(expected: RecordedCase, raft: Raft, at: string): readonly Difference[] {
  const { firstIndex, lastIndex } = raft.status
  const terms: [index: number, term: number][] = []
  let next = Number(expected['first'])
  const runs = expected['log']
  for (const run of Array.isArray(runs) ? runs : []) {
    for (let left = Number(run[0]); left > 0; left -= 1) {
      terms.push([next, Number(run[1])])
      next += 1
    }
  }
  return [
    ...differences(expected['last'], [lastIndex, raft.termAt(lastIndex)], `${at} last`),
    ...terms
      .filter(([index]) => index >= firstIndex && index <= lastIndex)
      .flatMap(([index, term]) => differences(term, raft.termAt(index), `${at} term of ${index}`)),
  ]
}

function compareResult(step: RecordedCase, outcome: ProposalResult | undefined, at: string): readonly Difference[] {
  const { result, reason } = step
  if (result === undefined || result === 'notRunning') return []
  return differences({ result, reason }, recordedResult(outcome), at)
}

function recordedResult(outcome: ProposalResult | undefined): RecordedCase {
  if (outcome?.kind !== 'refused') return { result: outcome?.kind }
  switch (outcome.reason) {
    case 'change-pending':
      return { result: 'emptied', reason: 'pending' }
    case 'still-joint':
      return { result: 'emptied', reason: 'stillJoint' }
    case 'not-joint':
      return { result: 'emptied', reason: 'notJoint' }
    default:
      return { result: 'dropped' }
  }
}
