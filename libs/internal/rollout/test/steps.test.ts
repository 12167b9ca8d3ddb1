/** Drains, requests and recovery, for units outside applications. */
import { describe, expect, it } from 'vitest'
import { unavailableLimit } from '../src/index.ts'
import { createFakeCluster, group } from './fake-cluster.ts'

/** Three instances of `web@`, on these machines. */
function clusterWith(lines: readonly string[], machines = ['m1', 'm2', 'm3']) {
  const cluster = createFakeCluster()
  for (const [at, machine] of machines.entries())
    cluster.put(`web@${at + 1}`, group('web@', 'v1', ...lines), { machine })
  cluster.pass(10)
  return cluster
}

/** The seconds at which a process starts. */
function startTimes(cluster: ReturnType<typeof createFakeCluster>, seconds: number): readonly number[] {
  return Array.from({ length: seconds }, (_, second) =>
    cluster.pass(1).flatMap((line) => (line.startsWith('start') ? second : [])),
  ).flat()
}

it.each([
  [undefined, 3, 0, Number.POSITIVE_INFINITY],
  [{ count: 0 }, 3, 0, 0],
  [{ count: 1 }, 3, 2, 2],
  [{ percent: 25 }, 11, 0, 2],
  [{ percent: 25 }, 3, 0, 1],
  [{ percent: 0 }, 3, 0, 0],
])('with MaxUnavailable %j, %i instances and %i spares, %d may be unavailable', (budget, instances, spares, limit) => {
  expect(unavailableLimit(budget, instances, spares)).toBe(limit)
})

describe('a drain', () => {
  it('moves one instance at a time, each after the last has passed', () => {
    const cluster = clusterWith([], ['m1', 'm1', 'm1'])
    cluster.machines.set('m1', 'draining')
    expect(startTimes(cluster, 30)).toEqual([0, 7, 14])
  })

  it('moves an instance that is not ready without a budget, and lets the others wait for it', () => {
    const cluster = clusterWith(['MaxUnavailable=0'], ['m1', 'm1', 'm2'])
    cluster.sick.add('web@2.service')
    cluster.pass(1)
    cluster.machines.set('m1', 'draining')
    expect(cluster.pass(200)).toEqual(['stop web@2', 'start web@2 v1'])
    expect(cluster.waitsFor('web@')).toMatchObject({
      kind: 'budget',
      blocker: { unit: 'web@2.service', state: 'unready' },
    })
  })

  it('obeys the budget of a follower, and takes no step for a sticky unit', () => {
    const cluster = clusterWith(['MaxUnavailable=3'])
    cluster.put('side@1', group('side@', 'v1', 'MachineOf=web@1.service', 'Sticky=yes'))
    cluster.put('side@2', group('side@', 'bad'), { machine: 'm2' })
    cluster.pass(10)
    cluster.machines.set('m1', 'draining')
    expect(cluster.pass(30)).toEqual([])
    expect(cluster.waitsFor('web@')).toMatchObject({
      kind: 'budget',
      blocker: { unit: 'side@2.service', state: 'unready' },
    })
  })
})

describe('requests', () => {
  it('to restart and to move share the budget, and are deleted', () => {
    const cluster = clusterWith([])
    cluster.requests
      .set('web@1.service', { kind: 'restart' })
      .set('web@2.service', { kind: 'move', machine: 'm2', to: 'm3' })
    expect(startTimes(cluster, 30)).toEqual([0, 7])
    expect([cluster.requests.size, cluster.steps.size, cluster.units.get('web@2.service')?.machine]).toEqual([
      0,
      0,
      'm3',
    ])
  })

  it('to restart a global unit reach each machine once', () => {
    const cluster = createFakeCluster()
    cluster.put('edge', group('edge', 'v1', 'Global=true'))
    cluster.pass(10)
    cluster.requests.set('edge.service', { kind: 'restart' })
    expect([startTimes(cluster, 40), cluster.requests.size]).toEqual([[0, 7, 14], 0])
  })

  it.each([
    ['nothing.service', { kind: 'restart' }],
    ['web@1.service', { kind: 'move', machine: 'm2' }],
    ['web@1.service', { kind: 'move', to: 'm1' }],
  ] as const)('for %s are dropped if they cannot be done: %j', (unit, request) => {
    const cluster = clusterWith([])
    cluster.requests.set(unit, request)
    expect([cluster.pass(5), cluster.requests.size]).toEqual([[], 0])
  })
})

describe('an instance that keeps failing', () => {
  it('is left alone without Recover=', () => {
    const cluster = clusterWith([])
    cluster.sick.add('web@1.service')
    expect([cluster.pass(600), cluster.steps.size]).toEqual([[], 0])
  })

  it('is restarted with pauses that grow from 10 s to 10 minutes', () => {
    const cluster = createFakeCluster()
    cluster.put('api', group('api', 'dies', 'Recover=restart'))
    const times = startTimes(cluster, 2000)
    // Each run takes two seconds to fail.
    expect(times.slice(1).map((second, at) => second - (times[at] ?? 0) - 2)).toEqual([
      0, 10, 20, 40, 80, 160, 320, 600, 600,
    ])
  })

  it('is restarted, then moved to a machine where it has not failed, and forgotten after an hour', () => {
    const cluster = clusterWith(['Recover=move'])
    cluster.sick.add('web@1.service/m1').add('web@1.service/m2')
    const places = new Set<string | undefined>()
    const log = cluster.pass(900, () => places.add(cluster.units.get('web@1.service')?.machine))
    expect(log.map((line) => line.split(' ')[0])).toEqual(['start', 'stop', 'start', 'start', 'stop', 'start'])
    expect([...places]).toEqual(['m1', 'm2', 'm3'])
    cluster.pass(3600)
    expect(cluster.steps.size).toBe(0)
  })

  it('is treated alone and in turn if no instance is ready, and not at all when the cause is gone', () => {
    const cluster = clusterWith(['Recover=restart'])
    for (const unit of cluster.units.keys()) cluster.sick.add(unit)
    expect([cluster.pass(119), cluster.pass(120), cluster.pass(120)]).toEqual([
      [],
      ['start web@1 v1'],
      ['start web@2 v1'],
    ])
    cluster.sick.clear()
    expect(cluster.pass(300)).toEqual([])
  })

  it('is not a oneshot', () => {
    const cluster = createFakeCluster()
    cluster.put('job', group('job', 'dies', '[Service]\nType=oneshot', 'Recover=move'))
    expect(cluster.pass(300)).toEqual(['start job dies'])
  })
})
