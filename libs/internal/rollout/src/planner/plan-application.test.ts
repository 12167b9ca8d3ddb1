/** What the planner must leave alone. Whole updates are in test/update.test.ts. */
import { expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'

const web = (version: string) => ({ ...group('web@', version, 'MinReadySec=0'), replicas: 1 })

function createCluster() {
  const cluster = createFakeCluster()
  cluster.apply(web('v1'))
  cluster.commit([web('v2')])
  return cluster
}

it.each([1, 2])('an update waits while the content of revision %i is missing', (number) => {
  const { application, change, pass } = createCluster()
  const { revisions } = application()
  change({ revisions: revisions.map((each) => (each.number === number ? { ...each, sha256: 'missing' } : each)) })
  expect(pass(2)).toEqual([])
  change({ revisions })
  expect(pass(2)).toEqual(['start web@1 v2'])
})

it.each(['rolling-back', 'rolled-back'] as const)('no unit is removed while %s without a good revision', (state) => {
  const { change, pass } = createCluster()
  change({ state, good: undefined })
  expect(pass(2)).toEqual([])
})

it('a destroy leaves an instance that the application does not own', () => {
  const { change, pass, put, units } = createCluster()
  put('web@own', web('v1'))
  change({ state: 'destroying' })
  pass(3)
  expect([...units.keys()]).toEqual(['web@own.service'])
})

it('a destroy deletes a unit only after its machine has unloaded it', () => {
  const { change, pass, units } = createCluster()
  change({ state: 'destroying' })
  pass(1)
  expect(units.get('web@1.service')?.targetState).toBe('inactive')
  pass(1)
  expect(units.size).toBe(0)
})
