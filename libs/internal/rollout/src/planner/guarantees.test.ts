/** The assertions refuse decisions that the planner must never make. All other tests show that they accept the rest. */
import { expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import type { Application } from '../application.ts'
import type { Step } from '../steps.ts'
import { assertApplicationGuarantees, assertBudgetKept } from './guarantees.ts'
import { observeInstances } from './instances.ts'
import type { Write } from './round.ts'
import { parseUnitText } from './unit-text.ts'

const [web, unit, job] = ['web@.service', 'web@1.service', 'report.service']
const step: Step = { kind: 'restart', unit, cause: { kind: 'restart' } }

/** Three instances of web@ are ready, and a job runs. */
function createRound() {
  const { apply, application, observation, timers, pass, working } = createFakeCluster()
  apply(group('web@', 'v1', 'MinReadySec=0'), group('report', 'v1', '[Service]\nType=oneshot'))
  working.add(job)
  pass(1)
  return { round: { cluster: observation, timers, nowMs: 0, wallMs: 0, plannedSteps: new Map() }, done: application() }
}

const { round, done } = createRound()
const record = (state: Application['state']): Write => ({
  kind: 'application',
  name: 'shop',
  before: done,
  after: { ...done, state },
})
const stored: Write = { kind: 'steps', group: web, before: undefined, after: { steps: [step] } }
const restart: Write = { kind: 'restart', unit, machine: 'm1', order: '1' }
const text: Write = { kind: 'text', unit, before: '', after: parseUnitText(group('web@', 'v2').text) }
const stopJob: Write = { kind: 'target-state', unit: job, before: 'launched', after: 'inactive' }

it.each<[string, readonly Write[], string]>([
  ['a restart before its step', [restart, stored], 'is stored before its action'],
  ['a new text without a step', [text], 'is stored before its action'],
  ['a rollback after the update is done', [record('rolling-back')], 'does not go from done to rolling-back'],
  ['a record beside other writes', [stored, record('done')], 'only when all other writes are stored'],
  ['the removal of a foreign unit', [{ kind: 'destroy', unit: 'other.service', before: '' }], 'owns other.service'],
  ['the stop of a running job', [stopJob], `does not stop the running job ${job}`],
])('%s is refused', (_, writes, message) =>
  expect(() => assertApplicationGuarantees(round, 'shop', done, writes)).toThrow(message),
)

it('a forced update may stop a running job', () =>
  expect(() => assertApplicationGuarantees(round, 'shop', { ...done, isForced: true }, [stopJob])).not.toThrow())

it.each([
  ['two steps with MaxUnavailable=1', 2, 0, 'keep its budget'],
  ['a step beyond the limit of a group', 1, 250, 'at most 250 steps'],
])('%s: the admission is refused', (_, count, going, message) => {
  const instances = observeInstances(round, web)
  const input = { group: web, instances, steps: Array<Step>(going).fill(step), spares: [], holdWait: undefined }
  const admitted = instances.slice(0, count).map((instance) => ({ instance, step }))
  expect(() => assertBudgetKept(input, admitted)).toThrow(message)
})
