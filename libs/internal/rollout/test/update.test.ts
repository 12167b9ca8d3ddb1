import { describe, expect, it } from 'vitest'
import type { RevisionGroup } from '../src/index.ts'
import { createFakeCluster, group } from './fake-cluster.ts'

const web = (version: string, ...lines: string[]) => group('web@', version, ...lines)
const job = (version: string) => group('migrate', version, '[Service]\nType=oneshot')
const starts = (version: string, ...numbers: number[]) => numbers.map((number) => `start web@${number} ${version}`)

function clusterWith(...groups: RevisionGroup[]) {
  const cluster = createFakeCluster()
  cluster.apply(...groups)
  expect(cluster.application().state).toBe('done')
  return cluster
}

describe('the drain of the next instance', () => {
  const five = (version: string, ...lines: string[]) => ({
    ...web(version, 'MaxSurge=1', 'DrainSec=5', ...lines),
    replicas: 5,
  })

  /** The seconds between the beginnings of the steps. A process needs two to get ready, and drains in no time. */
  function gapsOf(cluster: ReturnType<typeof clusterWith>, each?: (started: readonly string[]) => void) {
    const [times, log]: [number[], string[]] = [[], []]
    for (let second = 0; second < 60; second++) {
      const started = cluster.pass(1).filter((line) => /^start web@[1-5] v2/.test(line))
      log.push(...started)
      times.push(...started.map(() => second))
      each?.(log)
    }
    return times.slice(1).map((time, at) => time - (times[at] ?? 0))
  }

  it.each([
    ['overlaps MinReadySec= once an instance has passed, for one instance at a time', [], [7, 2, 5, 2]],
    ['ends no earlier than MinReadySec=', ['DrainSec=2'], [7, 5, 5, 5]],
    ['waits without a spare', ['MaxSurge=0'], [7, 7, 7, 7]],
    ['waits if the budget needs the spare', ['MaxUnavailable=0'], [7, 7, 7, 7]],
    ['waits if there is none', ['DrainSec=0'], [7, 7, 7, 7]],
  ])('%s', (_, lines, gaps) => {
    const cluster = clusterWith(five('v1', ...lines))
    cluster.commit([five('v2', ...lines)])
    expect([gapsOf(cluster), cluster.application().state]).toEqual([gaps, 'done'])
  })

  it.each([
    ['old', ['DrainSec=0'], []],
    ['new', [], ['DrainSec=0']],
  ])('waits if the %s text has none', (_, before, after) => {
    const cluster = clusterWith(five('v1', ...before))
    cluster.commit([five('v2', ...after)])
    expect(gapsOf(cluster)).toEqual([7, 7, 7, 7])
  })

  it.each([
    ['the instance before it is not ready', 'web@2.service'],
    ['the spare is not ready', 'web@6.service'],
  ])('does not begin while %s', (_, unit) => {
    const cluster = clusterWith(five('v1'))
    cluster.commit([five('v2')])
    expect(gapsOf(cluster, (started) => started.length === 2 && cluster.sick.add(unit))).toEqual([7])
  })
})

describe('an update', () => {
  it('starts a spare, replaces one instance at a time where it is, and removes the spare', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    const places = () => [1, 2, 3].map((number) => cluster.units.get(`web@${number}.service`)?.machine)
    const [before, ready, spares] = [places(), new Set<number>(), new Set<string>()]
    cluster.commit([web('v2', 'MaxSurge=1')])
    const log = cluster.pass(60, () => {
      ready.add(cluster.readyCount('web'))
      for (const spare of cluster.steps.get('web@.service')?.spares ?? []) spares.add(spare)
    })
    expect(log).toEqual([...starts('v2', 4, 1, 2, 3), 'stop web@4'])
    expect([Math.min(...ready), places(), [...spares]]).toEqual([3, before, ['web@4.service']])
    expect(cluster.application()).toMatchObject({
      state: 'done',
      good: 2,
      revisions: [{ outcome: 'done' }, { outcome: 'done' }],
    })
    expect(cluster.steps.size).toBe(0)
  })

  it('has the same course if a new leader takes over every few seconds', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.commit([web('v2', 'MaxSurge=1')])
    const log = cluster.pass(200, () => cluster.state.nowMs % 7000 === 0 && cluster.timers.clear())
    expect([log, cluster.application().state]).toEqual([[...starts('v2', 4, 1, 2, 3), 'stop web@4'], 'done'])
  })

  it('goes on without a spare that fits nowhere, unless MaxUnavailable=0', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.state.hasRoom = false
    expect(cluster.apply(web('v2', 'MaxSurge=1'))).toEqual(starts('v2', 1, 2, 3))
    expect(cluster.apply(web('v3', 'MaxSurge=1', 'MaxUnavailable=0'))).toEqual([])
    expect(cluster.waitsFor('web@')).toMatchObject({
      kind: 'budget',
      limit: { count: 0 },
      needed: 1,
      blocker: undefined,
    })
  })

  it('keeps no spare of a superseded revision, however many follow each other', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    const spares: unknown[] = []
    for (const version of ['v2', 'v3', 'v4', 'v5']) {
      cluster.commit([web(version, 'MaxSurge=1')])
      cluster.pass(10, () => expect(cluster.readyCount('web')).toBeGreaterThanOrEqual(3))
      spares.push(cluster.steps.get('web@.service')?.spares?.length)
    }
    expect([spares, cluster.application().state]).toEqual([[1, 1, 1, 1], 'rolling'])
  })

  it('with MaxUnavailable=0 gives the only room for a spare to the newest revision, after the step under way', () => {
    const strict = (version: string) => web(version, 'MaxSurge=1', 'MaxUnavailable=0')
    const cluster = clusterWith(strict('v1'))
    const eachSecond = () => {
      cluster.state.hasRoom = (cluster.steps.get('web@.service')?.spares ?? []).length === 0
      expect(cluster.readyCount('web')).toBeGreaterThanOrEqual(3)
    }
    cluster.commit([strict('v2')])
    expect(cluster.pass(8, eachSecond)).toEqual(starts('v2', 4, 1))
    cluster.commit([strict('v3')])
    // web@1 is not ready yet, so it needs no spare.
    const log = cluster.pass(60, eachSecond)
    expect(log).toEqual([...starts('v3', 1), 'stop web@4', ...starts('v3', 4, 2, 3), 'stop web@4'])
    expect(cluster.application().state).toBe('done')
  })

  it('keeps the spare of a superseded revision while an instance is not ready', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.commit([web('v2', 'MaxSurge=1')])
    cluster.pass(8)
    cluster.sick.add('web@1.service')
    cluster.commit([web('v3', 'MaxSurge=1')])
    expect(cluster.pass(30)).not.toContain('stop web@4')
    cluster.sick.clear()
    expect(cluster.pass(10)).toContain('stop web@4')
  })

  it('gives changed settings to all instances at once, and restarts nothing', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'), group('edge', 'v1', 'Global=true'))
    cluster.commit([web('v1', 'MaxSurge=1', 'MinReadySec=1'), group('edge', 'v1', 'Global=true', 'MinReadySec=1')])
    cluster.pass(1)
    expect([...cluster.units.values()].every(({ text }) => text.includes('MinReadySec=1'))).toBe(true)
    expect([cluster.pass(10), cluster.application().state]).toEqual([[], 'done'])
  })

  it('updates groups in the order of their starts, rolls them back in reverse, and removes last', () => {
    const site = (version: string) => ({ ...web(version, 'StartAfter=db.service'), replicas: 1 })
    const proxy = (version: string) => group('proxy', version, '[Unit]\nAfter=web@1.service')
    const cluster = clusterWith(group('db', 'v1'), group('mail', 'v1'), proxy('v1'), site('v1'))
    expect(cluster.apply(group('db', 'v2'), proxy('bad'), site('v2'))).toEqual(
      ['db v2', 'web@1 v2', 'proxy bad', 'proxy v1', 'web@1 v1', 'db v1'].map((start) => `start ${start}`),
    )
    expect(cluster.apply(group('db', 'v3'), proxy('v1'), site('v3'))).toEqual([
      'start db v3',
      'start web@1 v3',
      'stop mail',
    ])
  })

  it('loads a later group early if an earlier one must be placed with it', () => {
    const cluster = createFakeCluster()
    cluster.commit([group('app', 'v1', '[Unit]\nAfter=volume.service'), group('volume', 'v1', 'MachineOf=app.service')])
    expect([cluster.pass(2), cluster.units.get('app.service')?.targetState]).toEqual([['start volume v1'], 'loaded'])
    expect([cluster.pass(20), cluster.application().state]).toEqual([['start app v1'], 'done'])
  })

  it('is not held up by groups that name each other', () => {
    clusterWith(group('a', 'v1', '[Unit]\nAfter=b.service'), group('b', 'v1', '[Unit]\nAfter=a.service'))
  })

  it('takes an instance that is not ready first, and without a budget', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.sick.add('web@2.service').add('web@3.service')
    cluster.pass(1)
    cluster.sick.clear()
    expect(cluster.apply(web('v2', 'MaxSurge=1'))).toEqual([...starts('v2', 2, 3, 4, 1), 'stop web@4'])
  })

  it('waits with a reason while an instance is lost, and goes on when forced', () => {
    const cluster = clusterWith(web('v1'))
    cluster.machines.set('m3', 'lost')
    cluster.apply(web('v2'))
    expect(cluster.application().state).toEqual('rolling')
    expect(cluster.waitsFor('web@')).toMatchObject({
      kind: 'budget',
      blocker: { unit: 'web@3.service', state: 'lost' },
    })
    cluster.change({ isForced: true })
    const ready: number[] = []
    expect(cluster.pass(60, () => ready.push(cluster.readyCount('web')))).toEqual(starts('v2', 1, 2))
    expect([cluster.application().state, Math.min(...ready)]).toEqual(['done', 2])
  })

  it('does not end when forced while the only instance that could try the version is lost', () => {
    const cluster = clusterWith(group('mail', 'v1'))
    cluster.commit([group('mail', 'bad')], { isForced: true })
    cluster.pass(2)
    cluster.machines.set('m1', 'lost')
    cluster.pass(30)
    expect(cluster.application().good).toEqual(1)
    expect(cluster.waitsFor('mail')).toMatchObject({
      kind: 'instance',
      blocker: { unit: 'mail.service', state: 'lost' },
    })
  })

  it('neither fails nor takes a step while the states are missing', () => {
    const cluster = clusterWith(web('v1'))
    cluster.commit([web('v2')])
    cluster.pass(2)
    cluster.state.isSilent = true
    expect([cluster.pass(600), cluster.application().state]).toEqual([[], 'rolling'])
  })

  it('counts in the groups that systemd restarts with the instance', () => {
    const cluster = createFakeCluster()
    cluster.apply(group('db', 'v1'))
    cluster.put('api@1', group('api@', 'v1', '[Unit]\nRequires=db.service', 'MachineOf=db.service'))
    cluster.put('api@2', group('api@', 'bad'))
    cluster.pass(5)
    expect(cluster.apply(group('db', 'v2'))).toEqual([])
    expect(cluster.waitsFor('db')).toMatchObject({
      kind: 'budget',
      blocker: { unit: 'api@2.service', state: 'unready' },
    })
  })
})

describe('a failed update', () => {
  it.each([
    ['bad', { reason: { kind: 'ready-timeout', timeoutMs: 120_000, detail: 'GET /: 500' } }],
    ['dies', { reason: { kind: 'failed', detail: 'exited with status 1' }, log: ['out of luck'] }],
    ['skipped', { reason: { kind: 'failed', detail: 'ConditionHost=x' } }],
    ['unfetchable', { reason: { kind: 'not-prepared', detail: 'no such image' } }],
  ])('of version %s ends on the spare, with its reason', (version, failure) => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    expect(cluster.apply(web(version, 'MaxSurge=1')).filter((line) => !line.includes('web@4'))).toEqual([])
    expect(cluster.application()).toMatchObject({
      state: 'rolled-back',
      good: 1,
      revisions: [{}, { outcome: 'rolled-back', failure: { unit: 'web@4.service', ...failure } }],
    })
    expect(cluster.units.has('web@4.service')).toBe(false)
  })

  it('goes back for the changed instances only, the broken one first, one at a time and without a canary', () => {
    const cluster = clusterWith({ ...web('v1', 'Canary=1'), replicas: 4 })
    cluster.apply({ ...web('v2', 'Canary=1'), replicas: 4 })
    cluster.change({ state: 'rolling', isPromoted: true })
    const ready: number[] = []
    const log = cluster.pass(300, () => {
      if (cluster.units.get('web@3.service')?.text.includes('v2')) cluster.sick.add('web@3.service')
      else cluster.sick.clear()
      ready.push(cluster.readyCount('web'))
    })
    expect(log).toEqual([...starts('v2', 2, 3), ...starts('v1', 3, 1, 2)])
    expect([cluster.application().state, Math.min(...ready)]).toEqual(['rolled-back', 3])
  })

  it('is certain at once if the instance gets ready too late, because its machine is then alive', () => {
    const cluster = clusterWith(web('v1'))
    cluster.state.lossDelayMs = 60_000
    cluster.sick.add('web@1.service')
    cluster.commit([web('v2')])
    expect([cluster.pass(130), cluster.application().state]).toEqual([starts('v2', 1), 'rolling'])
    cluster.sick.clear()
    expect(cluster.pass(3)).toEqual(starts('v1', 1))
  })

  it('keeps the process of an instance whose image cannot be fetched', () => {
    const cluster = clusterWith(web('v1'))
    expect([cluster.apply(web('unfetchable')), cluster.application().state]).toEqual([[], 'rolled-back'])
  })

  it('halts if the rollback fails too, and then still recovers, scales and drains', () => {
    const cluster = clusterWith(web('v1', 'Recover=restart'))
    cluster.sick.add('web@1.service')
    expect(cluster.apply(web('v2', 'Recover=restart'))).toEqual([...starts('v2', 1), ...starts('v1', 1, 1)])
    expect(cluster.application()).toMatchObject({
      state: 'halted',
      revisions: { length: 2 },
      rollbackFailure: { unit: 'web@1.service' },
    })
    cluster.change({ scale: { 'web@.service': 4 } })
    expect(cluster.pass(5)).toEqual(starts('v1', 4))
    cluster.sick.clear()
    cluster.machines.set('m2', 'draining')
    expect(cluster.pass(30)).toEqual(['stop web@2', ...starts('v1', 2)])
  })

  it('halts without a good revision, creates nothing after the failed group, and is tried again by a new revision', () => {
    const cluster = createFakeCluster()
    const groups = [group('db', 'v1'), web('v1', 'StartAfter=db.service')]
    cluster.sick.add('db.service')
    expect([cluster.apply(...groups), cluster.pass(5), cluster.application().state]).toEqual([
      ['start db v1'],
      [],
      'halted',
    ])
    cluster.commit(groups)
    expect(cluster.pass(2)).toEqual(['start db v1'])
    cluster.sick.clear()
    expect([cluster.pass(30), cluster.application().state]).toEqual([starts('v1', 1, 2, 3), 'done'])
  })

  it('leaves a group with AutoRollback=no as it is', () => {
    const db = (version: string) => group('db', version, 'AutoRollback=no')
    const site = (version: string) => web(version, 'StartAfter=db.service', 'MaxSurge=1')
    const cluster = clusterWith(db('v1'), site('v1'))
    expect([...cluster.apply(db('v2'), site('bad')), ...cluster.pass(30)]).toEqual([
      'start db v2',
      'start web@4 bad',
      'stop web@4',
    ])
    expect(cluster.application().state).toBe('rolled-back')
    expect([cluster.apply(db('bad'), site('v1')), cluster.application().state]).toEqual([['start db bad'], 'halted'])
  })

  it.each([
    ['halts if a unit that stays has other files for a shared mount', 'new', 'halted'],
    ['goes back if the files of a shared mount are the same', 'old', 'rolled-back'],
  ])('%s', (_, files, state) => {
    const users = (version: string, seed: string) => [
      group('cron', version === 'bad' ? 'v2' : version, 'AutoRollback=no', `[Unit]\nX-Seed=site ${seed}`),
      web(version, 'StartAfter=cron.service', `[Unit]\nX-Seed=site ${seed}`),
    ]
    const cluster = clusterWith(...users('v1', 'old'))
    cluster.apply(...users('bad', files))
    cluster.pass(200)
    expect(cluster.application().state).toBe(state)
  })

  it('does not give the good text to an instance with data that returns after a scale', () => {
    const db = (version: string) => group('db@', version, 'AutoRollback=no', 'Sticky=yes')
    const cluster = clusterWith(db('v1'), web('v1', 'StartAfter=db@.service'))
    cluster.apply(db('v2'), web('bad', 'StartAfter=db@.service'))
    cluster.pass(200)
    cluster.change({ scale: { 'db@.service': 2 } })
    cluster.pass(30)
    cluster.change({ scale: {} })
    expect([cluster.pass(30), cluster.application().state]).toEqual([['start db@3 v2'], 'rolled-back'])
  })

  it('of a hook touches no later group, and the rollback does not run the hook', () => {
    const cluster = clusterWith(job('v1'), web('v1', 'StartAfter=migrate.service'))
    expect(cluster.apply(job('dies'), web('v2', 'StartAfter=migrate.service'))).toEqual(['start migrate dies'])
    expect(cluster.units.get('migrate.service')?.text).toContain('v1')
    cluster.apply(job('v3'))
    cluster.commit([job('v1')], { cause: { kind: 'rollback', to: 1 }, isPromoted: true })
    expect([cluster.pass(10), cluster.application().state]).toEqual([[], 'done'])
  })

  describe('of a build', () => {
    const build = '[Service]\nType=oneshot\nExecStart=/usr/bin/podman build --tag web /src'
    const site = (images: string, version: string) => [
      group('base', images, build),
      group('image', images, build, '[Unit]\nAfter=base.service'),
      group('site', version, '[Unit]\nAfter=image.service'),
    ]

    it.each(['v2', 'dies'])('builds the good images again before it replaces the container %s', (version) => {
      const cluster = clusterWith(...site('v1', 'v1'))
      cluster.commit(site('v2', version))
      const started: string[] = []
      const passSecond = () => started.push(...cluster.pass(1).filter((line) => line.endsWith('v1')))
      while (cluster.application().state === 'rolling') passSecond()
      if (version === 'v2') cluster.commit(site('v1', 'v1'), { cause: { kind: 'rollback', to: 1 }, isPromoted: true })
      for (const name of ['base', 'image']) {
        for (let second = 0; second < 60 && started.length === 0; second++) passSecond()
        cluster.working.add(`${name}.service`)
        expect([...started.splice(0), ...cluster.pass(20)]).toEqual([`start ${name} v1`])
        cluster.working.clear()
      }
      expect([cluster.pass(30), cluster.application().state]).toEqual([
        ['start site v1'],
        version === 'v2' ? 'done' : 'rolled-back',
      ])
    })
  })

  it('is taken over by the next revision, which begins with the broken instance and keeps the good revision', () => {
    const cluster = clusterWith(web('v1'))
    cluster.commit([web('bad')])
    expect(cluster.pass(30)).toEqual(starts('bad', 1))
    expect(cluster.apply(web('dies'))).toEqual([...starts('dies', 1), ...starts('v1', 1)])
    expect(cluster.application()).toMatchObject({ state: 'rolled-back', good: 1 })
  })

  it('removes its new groups, but not a unit that it has taken over', () => {
    const cluster = clusterWith(web('v1'))
    cluster.put('old', group('old', 'v1', 'MaxUnavailable=2'))
    cluster.pass(2)
    expect(
      cluster.apply(group('new', 'v1'), group('old', 'v1'), web('dies')).filter((line) => !line.includes('web')),
    ).toEqual(['start new v1', 'stop new'])
    expect(cluster.owners.get('old.service')).toBe('shop')
  })
})

describe('a renamed job', () => {
  const upgrade = group('upgrade', 'v1', '[Service]\nType=oneshot')
  function clusterInRun() {
    const cluster = clusterWith(job('v1'))
    cluster.commit([job('v2')])
    cluster.pass(1)
    cluster.working.add('migrate.service')
    expect(cluster.pass(5)).toEqual(['start migrate v2'])
    return cluster
  }

  it('starts when the run under its old name has ended', () => {
    const cluster = clusterInRun()
    cluster.commit([upgrade])
    expect([cluster.pass(200), cluster.waitsFor('migrate')?.kind]).toEqual([[], 'job'])
    cluster.working.clear()
    expect([cluster.pass(30), cluster.application().state]).toEqual([['start upgrade v1', 'stop migrate'], 'done'])
  })

  it('starts when --force has stopped that run', () => {
    const cluster = clusterInRun()
    cluster.commit([upgrade], { isForced: true })
    expect([cluster.pass(1), cluster.pass(30)]).toEqual([['stop migrate'], ['start upgrade v1']])
  })

  it('does not run again under its old name in a rollback', () => {
    const cluster = clusterWith(job('v1'))
    expect(cluster.apply(group('upgrade', 'dies', '[Service]\nType=oneshot'))).toEqual([
      'start upgrade dies',
      'stop upgrade',
    ])
  })
})

describe('a skipped unit', () => {
  it('fails the update with its first instance', () => {
    const cluster = clusterWith(web('v1'))
    expect(cluster.apply(web('skipped'))).toEqual([...starts('skipped', 1), ...starts('v1', 1)])
    expect(cluster.application()).toMatchObject({ state: 'rolled-back', good: 1 })
  })

  it('that is a oneshot gets one spare, and the update goes on', () => {
    const task = (version: string) => web(version, 'MaxSurge=1', '[Service]\nType=oneshot')
    const cluster = clusterWith(task('v1'))
    expect(cluster.apply(task('skipped')).filter((line) => line.startsWith('start'))).toEqual(
      starts('skipped', 4, 1, 2, 3),
    )
    expect(cluster.application()).toMatchObject({ state: 'done', good: 2 })
  })
})

describe('a unit with data that outlasts ReadyTimeoutSec=', () => {
  const db = (version: string, mode: string) => group('db', version, 'Sticky=yes', 'AutoRollback=no', `Recover=${mode}`)
  const site = (version: string) => web(version, 'StartAfter=db.service')

  it.each(['on-failure', 'no'])('is waited for with Recover=%s, also by the next revision', (mode) => {
    const cluster = clusterWith(db('v1', mode), site('v1'))
    cluster.sick.add('db.service')
    expect(cluster.apply(db('v2', mode), site('v1'))).toEqual(['start db v2'])
    expect(cluster.waitsFor('db')).toMatchObject({ blocker: { unit: 'db.service', state: 'overdue' } })
    expect([cluster.apply(db('v2', mode), site('v2')), cluster.application().state]).toEqual([[], 'rolling'])
    cluster.sick.clear()
    expect([cluster.pass(40), cluster.application().good]).toEqual([starts('v2', 1, 2, 3), 3])
  })

  it('fails the update if its file says Recover=restart', () => {
    const cluster = clusterWith(db('v1', 'restart'))
    cluster.apply(db('bad', 'restart'))
    expect([cluster.application().state, cluster.pass(5)]).toEqual(['halted', []])
    expect(cluster.pass(200)).toEqual(['start db bad'])
  })

  it('holds up the next instance of a rolling restart, and does not halt it', () => {
    const cluster = clusterWith(web('v1', 'Recover=on-failure', 'MaxUnavailable=2'))
    cluster.sick.add('web@1.service')
    for (const number of [1, 2]) cluster.requests.set(`web@${number}.service`, { kind: 'restart' })
    expect(cluster.pass(200)).toEqual(starts('v1', 1))
    expect(cluster.waitsFor('web@')).toMatchObject({ blocker: { state: 'overdue' } })
    cluster.sick.clear()
    expect(cluster.pass(20)).toEqual(starts('v1', 2))
  })
})

describe('crashes in an update', () => {
  it.each([12, 20, 30])('fail it if they come %i s after each start, also under changing leaders', (seconds) => {
    const site = (version: string) => ({ ...web(version, 'MaxSurge=1'), replicas: 5 })
    const cluster = clusterWith(site('v1'))
    cluster.commit([site(`crashes-after-${seconds}`)])
    const log = cluster.pass(150, () => cluster.state.nowMs % 11_000 === 0 && cluster.timers.clear())
    expect(log).not.toContain(`start web@5 crashes-after-${seconds}`)
    expect(cluster.application()).toMatchObject({
      state: 'rolled-back',
      revisions: [{}, { failure: { reason: { kind: 'exits', count: 3 } } }],
    })
  })

  it('count over all instances and the spare', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.commit([web('v2', 'MaxSurge=1')])
    expect(cluster.pass(23)).toEqual(starts('v2', 4, 1, 2, 3))
    for (const number of [4, 1, 2]) {
      expect(cluster.application().state).toBe('rolling')
      cluster.crashing.add(`web@${number}.service`)
      cluster.pass(20)
    }
    expect(cluster.application().revisions[1]?.failure).toMatchObject({ unit: 'web@2.service' })
  })

  it.each([
    [10, 60],
    [50, 100],
  ])('hold the steps of all groups: one after %i s for %i s', (afterSeconds, heldSeconds) => {
    const groups = (version: string) => [group('api', version), web(version, 'MinReadySec=55')]
    const cluster = clusterWith(...groups('v1'))
    cluster.commit(groups('v2'))
    cluster.pass(afterSeconds)
    cluster.crashing.add('api.service')
    expect(cluster.pass(heldSeconds - 1)).toEqual([])
    expect(cluster.waitsFor('api')).toMatchObject({ blocker: { unit: 'api.service', state: 'crashed' } })
    expect(cluster.pass(3)).toEqual(starts('v2', 2))
    cluster.pass(120)
    expect(cluster.application()).toMatchObject({ state: 'done', probation: { fallback: 1 } })
  })

  it('do not add up in a new group before its instances have passed', () => {
    const cluster = createFakeCluster()
    cluster.commit([web('v1')])
    cluster.pass(2)
    for (const number of [1, 2, 3]) cluster.crashing.add(`web@${number}.service`)
    cluster.pass(10)
    expect(cluster.application()).toMatchObject({ state: 'done', good: 1 })
  })
})

describe('a revision that is done', () => {
  const api = (version: string, ...lines: string[]) => group('api', version, ...lines)

  it('gives way to the last good revision if it crashes soon, and a failed update returns there', () => {
    const cluster = clusterWith(api('v1'))
    cluster.apply(api('crashes-after-40'))
    expect(cluster.application()).toMatchObject({ state: 'done', good: 2 })
    cluster.timers.clear()
    expect(cluster.pass(400)).toEqual([])
    expect(cluster.application()).toMatchObject({
      state: 'done',
      good: 1,
      revisions: [{}, { failure: { reason: { kind: 'exits', count: 2 } } }],
    })
    expect(cluster.apply(api('dies'))).toEqual(['start api dies', 'start api v1'])
  })

  it('is good again when it has recovered, and stays so', () => {
    const cluster = clusterWith(api('v1'))
    cluster.apply(api('v2'))
    const goods = [true, false, true].map((isSick) => {
      cluster.sick[isSick ? 'add' : 'delete']('api.service')
      cluster.pass(310)
      return cluster.application().good
    })
    expect([goods, cluster.application().revisions[1]?.failure]).toEqual([[1, 2, 2], undefined])
  })

  it.each([
    ['removed a unit with data', [api('v1'), group('db', 'v1', 'Sticky=yes')]],
    ['replaced the value of a secret', [api('v1', 'Secret=password@1')]],
  ])('gives way too if it has %s, but a failed update then halts', (_, before) => {
    const cluster = clusterWith(...before)
    cluster.apply(api('crashes-after-40', 'Secret=password@2'))
    cluster.pass(100)
    expect(cluster.application()).toMatchObject({ state: 'done', good: 1, revisions: [{}, { failure: {} }] })
    expect([...cluster.apply(api('dies', 'Secret=password@2')), ...cluster.pass(5)]).toEqual(['start api dies'])
    expect(cluster.application()).toMatchObject({ state: 'halted', good: 1 })
    cluster.apply(api('v4', 'Secret=password@2'))
    expect(cluster.apply(api('dies', 'Secret=password@2'))).toEqual(['start api dies', 'start api v4'])
  })

  it('is not good while its stopped units are untried', () => {
    const cluster = clusterWith(api('v1'))
    cluster.commit([api('v2')])
    cluster.pass(2)
    cluster.setTargetState('api.service', 'loaded')
    cluster.pass(400)
    expect(cluster.application()).toMatchObject({ state: 'done', good: 1 })
    cluster.setTargetState('api.service', 'launched')
    cluster.pass(310)
    expect(cluster.application().good).toBe(2)
  })
})

describe('a canary', () => {
  it('pauses the update until it is promoted, and new instances get the good text meanwhile', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    expect(cluster.apply(web('v2', 'MaxSurge=1', 'Canary=1'))).toEqual([...starts('v2', 4, 1), 'stop web@4'])
    cluster.change({ scale: { 'web@.service': 4 } })
    expect([cluster.pass(300), cluster.application().state]).toEqual([starts('v1', 4), 'paused'])
    cluster.change({ state: 'rolling', isPromoted: true })
    expect([cluster.pass(60), cluster.application().state]).toEqual([
      [...starts('v2', 5, 2, 3, 4), 'stop web@5'],
      'done',
    ])
  })

  it('fails the update if it stops being ready during the pause', () => {
    const cluster = clusterWith(web('v1'))
    cluster.apply(web('v2', 'Canary=1'))
    cluster.sick.add('web@1.service')
    expect(cluster.pass(125)).toEqual(starts('v1', 1))
  })
})

describe('a global unit', () => {
  const edge = (version: string) => group('edge', version, 'Global=true')

  it('is updated one machine at a time; a machine that joins meanwhile gets the good text first', () => {
    const cluster = clusterWith(edge('v1'))
    cluster.commit([edge('v2')])
    expect(cluster.pass(3)).toEqual(['start edge v2'])
    cluster.machines.set('m4', 'up')
    expect([cluster.pass(1), cluster.units.get('edge.service')?.text]).toEqual([
      ['start edge v1'],
      expect.stringContaining('v1'),
    ])
    expect([cluster.pass(40).length, cluster.units.get('edge.service')?.text]).toEqual([
      3,
      expect.stringContaining('v2'),
    ])
  })

  it('keeps its text while machines have not registered again yet, and does not wait for a lost one', () => {
    const cluster = clusterWith(edge('v1'))
    for (const id of cluster.machines.keys()) cluster.machines.set(id, 'missing')
    expect([cluster.apply(edge('v2')), cluster.application().state]).toEqual([[], 'rolling'])
    cluster.machines.set('m1', 'up').set('m2', 'up').set('m3', 'lost')
    cluster.pass(30)
    expect(cluster.application().state).toBe('done')
  })
})

describe('scale', () => {
  it('restarts nothing, and does not hold up an update', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.commit([web('v2', 'MaxSurge=1')])
    expect(cluster.pass(10)).toEqual(starts('v2', 4, 1))
    cluster.change({ scale: { 'web@.service': 5 } })
    expect([cluster.pass(60), cluster.application().state]).toEqual([
      [...starts('v2', 5, 6, 2, 3), 'stop web@6'],
      'done',
    ])
  })

  it('goes down only when the remaining instances are ready', () => {
    const cluster = clusterWith(web('v1'))
    cluster.sick.add('web@1.service').add('web@3.service')
    cluster.pass(1)
    cluster.change({ scale: { 'web@.service': 1 } })
    expect(cluster.pass(30)).toEqual(['stop web@3'])
    expect(cluster.waitsFor('web@')).toMatchObject({
      kind: 'instance',
      blocker: { unit: 'web@1.service', state: 'unready' },
    })
    cluster.sick.clear()
    expect(cluster.pass(10)).toEqual(['stop web@2'])
  })
})

describe('changes by hand', () => {
  it('a stopped instance stays stopped, also through an update under way, until the next apply', () => {
    const cluster = clusterWith(web('v1'))
    cluster.commit([web('v2')])
    cluster.pass(2)
    cluster.setTargetState('web@3.service', 'loaded')
    expect([cluster.pass(300), cluster.application().state]).toEqual([['stop web@3', ...starts('v2', 2)], 'done'])
    expect(cluster.apply(web('v3'))).toEqual(starts('v3', 3, 1, 2))
  })

  it('another text is put back by steps, and an instance of somebody else is left alone', () => {
    const cluster = clusterWith(web('v1', 'MaxSurge=1'))
    cluster.put('web@4', web('theirs'))
    cluster.put('web@2', web('edited'))
    expect(cluster.pass(60).slice(-2)).toEqual([...starts('v1', 2), 'stop web@5'])
    expect(cluster.units.get('web@4.service')?.text).toContain('theirs')
  })
})

it('of two applications that claim one unit, the second halts and the first keeps it', () => {
  const cluster = createFakeCluster()
  cluster.commit([group('db', 'v1')])
  cluster.commit([group('db', 'v2')], { name: 'blog' })
  expect(cluster.pass(60)).toEqual(['start db v1'])
  expect(cluster.application('blog')).toMatchObject({
    state: 'halted',
    revisions: [{ failure: { reason: { kind: 'foreign-unit', application: 'shop' } } }],
  })
  cluster.applications.set('blog', { ...cluster.application('blog'), state: 'destroying' })
  expect([cluster.pass(10), [...cluster.applications.keys()]]).toEqual([[], ['shop']])
})

it('destroy stops dependants first, and ends by deleting the application', () => {
  const cluster = clusterWith(group('db', 'v1'), { ...web('v1', 'StartAfter=db.service'), replicas: 1 })
  cluster.change({ state: 'destroying' })
  expect([cluster.pass(1), cluster.pass(1), cluster.pass(1)]).toEqual([['stop web@1'], ['stop db'], []])
  expect([cluster.applications, cluster.units, cluster.owners, cluster.steps].map(({ size }) => size)).toEqual([
    0, 0, 0, 0,
  ])
})
