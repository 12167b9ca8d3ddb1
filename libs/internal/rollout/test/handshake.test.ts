/** The leader asks, the agents acknowledge, and only then is anything stopped. */
import { expect, it } from 'vitest'
import type { Write } from '../src/index.ts'
import { createFakeCluster, group } from './fake-cluster.ts'

const db = (version: string) => group('db', version, 'MinReadySec=1')
const report = group('report', 'v1', '[Service]\nType=oneshot', '[Unit]\nAfter=db.service')

function withReport() {
  const cluster = createFakeCluster()
  cluster.apply(db('v1'), report)
  expect(cluster.units.get('db.service')?.machine).not.toBe(cluster.units.get('report.service')?.machine)
  return cluster
}

it('the update of a server without jobs stores no request', () => {
  const writes: Write[] = []
  const { apply } = createFakeCluster((write) => writes.push(write))
  apply(db('v1'))
  expect(apply(db('v2'))).toEqual(['start db v2'])
  expect(writes.filter((write) => write.kind === 'steps' && write.after?.quiesce)).toEqual([])
})

it('an update waits for the acknowledgement of an idle job, and then withdraws its request', () => {
  const { commit, pass, steps, waitsFor } = withReport()
  commit([db('v2'), report])
  expect(pass(1)).toEqual([])
  expect(waitsFor('db')).toMatchObject({ kind: 'acknowledgement', unit: 'report.service' })
  expect(pass(10)).toEqual(['start db v2'])
  expect(steps.size).toBe(0)
})

it.each([
  ['an update', ({ commit }: ReturnType<typeof withReport>) => commit([db('v2'), report])],
  ['a drain', ({ machines, units }) => machines.set(units.get('db.service')?.machine ?? '', 'draining')],
  ['the pause of a backup', ({ pauses }) => pauses.set('db.service', 'run-1')],
] as const satisfies readonly (readonly [string, (cluster: ReturnType<typeof withReport>) => unknown])[])(
  '%s waits for a job on another machine that depends on the unit',
  (_, change) => {
    const cluster = withReport()
    const { working, pass, steps } = cluster
    working.add('report.service')
    pass(1)
    change(cluster)
    pass(60)
    expect(steps.get('db.service')).toMatchObject({ steps: [], waitsFor: { kind: 'job', unit: 'report.service' } })
    working.clear()
    pass(2)
    expect(steps.get('db.service')?.steps).toHaveLength(1)
  },
)

it('a step keeps its request until its instance has passed', () => {
  const { commit, pass, steps } = withReport()
  commit([db('v2'), report])
  expect(pass(2)).toEqual(['start db v2'])
  pass(1)
  expect(steps.get('db.service')).toMatchObject({ steps: [{ kind: 'update' }], quiesce: [{ unit: 'report.service' }] })
})

it('a forced update asks nobody', () => {
  const { commit, pass, working } = withReport()
  working.add('report.service')
  commit([db('v2'), report], { isForced: true })
  expect(pass(1)).toEqual(['start db v2'])
})

it.each([
  ['missing', []],
  ['lost', ['start db v2']],
] as const)('if the machine of the job is %s, the update does %j', (status, happened) => {
  const { commit, pass, machines, units, working } = withReport()
  working.add('report.service')
  machines.set(units.get('report.service')?.machine ?? '', status)
  commit([db('v2'), report])
  expect(pass(10)).toEqual(happened)
})

it('the backups of a template pause its instances one at a time', () => {
  const { apply, pass, pauses, steps } = createFakeCluster()
  apply(group('queue@', 'v1', 'MinReadySec=1', 'MaxSurge=0'))
  const paused = () => steps.get('queue@.service')?.steps.map(({ unit }) => unit)
  for (const unit of ['queue@1.service', 'queue@2.service']) pauses.set(unit, 'run-1')
  pass(30)
  expect(paused()).toEqual(['queue@1.service'])
  pauses.delete('queue@1.service')
  pass(5)
  expect(paused()).toEqual(['queue@2.service'])
})
