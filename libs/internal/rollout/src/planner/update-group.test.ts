/** Which units an update touches, and when. Whole updates are in test/update.test.ts. */
import { describe, expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import { buildRevision } from '../build/build-revision.ts'
import { createSourceTree } from '../build/source-tree.ts'
import type { RevisionGroup } from '../revision.ts'

function clusterWith(...groups: RevisionGroup[]) {
  const cluster = createFakeCluster()
  cluster.apply(...groups)
  return cluster
}

const oneshot = '[Service]\nType=oneshot'

it.each(['Global=true', '[Service]\nExecStop=/bin/undo'])('a rollback runs a oneshot with %j', (line) => {
  const { apply } = clusterWith(group('setup', 'v1', oneshot, line))
  expect(apply(group('setup', 'dies', oneshot, line))).toEqual(['start setup dies', 'start setup v1'])
})

it('an automatic rollback builds the earlier image again before a worker returns to it', () => {
  const groupsOf = (version: string, workerVersion: string) => {
    const container = (program: string, lines = '') => `[Container]\nImage=x.build\nExec=program ${program}\n${lines}\n`
    const files = createSourceTree({
      'x.build': `[Build]\nImageTag=localhost/x\nFile=/Containerfile\n[Service]\nExecStartPost=/bin/program ${version}\n`,
      'web.container': container(version, 'Volume=data:/data'),
      'worker.container': container(workerVersion, '[X-Fleet]\nStartAfter=web.service'),
    })
    const built = buildRevision({ name: 'shop', files })
    return built.ok ? built.value.revision.groups : []
  }
  const { apply } = clusterWith(...groupsOf('v1', 'v1'))
  const happened = apply(...groupsOf('v2', 'dies'))
  expect(happened).toContain('start web v2')
  expect(happened.slice(-3)).toEqual(['start worker dies', 'start x-build v1', 'start worker v1'])
})

it.each([
  ['', '', 'hourly'],
  ['Backup=daily', '', 'hourly'],
  ['Backup=daily', 'AutoRollback=yes', 'daily'],
])('after an automatic rollback to %j, a database with %j is backed up %s', (before, consent, schedule) => {
  const groupsOf = (backup: string, version: string) => {
    const files = createSourceTree({
      'db.service': `[Service]\nExecStart=/bin/program v1\nStateDirectory=db\n[X-Fleet]\n${backup}\n${consent}\n`,
      'web.service': `[Service]\nExecStart=/bin/program ${version}\n[X-Fleet]\nStartAfter=db.service\n`,
    })
    const built = buildRevision({ name: 'shop', files })
    return built.ok ? built.value.revision.groups : []
  }
  const { apply, units, application } = clusterWith(...groupsOf(before, 'v1'))
  apply(...groupsOf('Backup=hourly', 'dies'))
  expect(application().state).toBe('rolled-back')
  expect(units.get('db.service')?.text).toContain(`Backup=${schedule}`)
  expect(units.get('fleet-backup-db.timer')?.text).toContain(`OnCalendar=${schedule}`)
  expect(units.has('fleet-backup-db.service')).toBe(true)
})

it('a rollback by hand runs a global oneshot on one machine at a time', () => {
  const { commit, pass } = clusterWith(group('setup', 'v2', oneshot, 'Global=true'))
  commit([group('setup', 'v1', oneshot, 'Global=true')], { cause: { kind: 'rollback', to: 1 } })
  expect(pass(2)).toEqual(['start setup v1'])
})

it('a unit that is only loaded gets its text at once, and is not started', () => {
  const backup = (version: string): RevisionGroup => ({ ...group('backup', version), targetState: 'loaded' })
  const { commit, pass, units, application } = clusterWith(backup('v1'))
  commit([backup('v2')])
  expect(pass(1)).toEqual([])
  expect(units.get('backup.service')?.text).toContain('v2')
  expect(application().state).toBe('done')
})

it('a rollback starts a unit that the failed revision has only loaded', () => {
  const { apply } = clusterWith(group('mail', 'v1'))
  const log = apply({ ...group('mail', 'v1'), targetState: 'loaded' }, group('api', 'dies'))
  expect(log.filter((line) => line.includes('mail'))).toEqual(['stop mail', 'start mail v1'])
})

it('a revision with fewer replicas removes none if another group fails', () => {
  const { apply } = clusterWith(group('api', 'v1'), group('web@', 'v1'))
  expect(apply(group('api', 'dies'), { ...group('web@', 'v1'), replicas: 1 })).toEqual([
    'start api dies',
    'start api v1',
  ])
})

it('a halted update keeps the groups that its revision drops, and updates no further instance', () => {
  const { apply, pass } = clusterWith(group('db@', 'v1'), group('mail', 'v1'))
  expect(apply(group('db@', 'dies', 'AutoRollback=no'))).toEqual(['start db@1 dies'])
  expect(pass(20)).toEqual([])
})

it('an instance that the update has not changed does not fail it', () => {
  const mail = group('mail', 'v1', 'ReadyTimeoutSec=10')
  const { apply, sick, application } = clusterWith(mail, group('web@', 'v1'))
  sick.add(mail.name)
  apply(mail, group('web@', 'v2'))
  expect(application().state).toBe('done')
})

it('the count of scale outlasts a rollback', () => {
  const { apply, change, pass, application } = clusterWith(group('web@', 'v1'))
  const scale = { 'web@.service': 2 }
  change({ scale })
  pass(2)
  apply(group('web@', 'dies'))
  expect(application()).toMatchObject({ state: 'rolled-back', scale })
})

describe('a later group', () => {
  const api = (version: string) => group('api', version, 'StartAfter=db.service')

  it('waits for a group that names it in Before=', () => {
    const db = (version: string) => group('db', version, '[Unit]\nBefore=api.service')
    const { apply } = clusterWith(group('api', 'v1'), db('v1'))
    expect(apply(group('api', 'v2'), db('dies'))).toEqual(['start db dies', 'start db v1'])
  })

  it('waits also if an unchanged group is between them', () => {
    const edge = (version: string) => group('edge', version, 'StartAfter=api.service')
    const { apply } = clusterWith(group('db', 'v1'), api('v1'), edge('v1'))
    expect(apply(group('db', 'dies'), api('v1'), edge('v2'))).toEqual(['start db dies', 'start db v1'])
  })

  it('waits also if it is not ready', () => {
    const { commit, pass, sick } = clusterWith(group('db', 'v1'), api('v1'))
    sick.add('api.service')
    commit([group('db', 'v2'), api('v2')])
    expect(pass(7)).toEqual(['start db v2'])
  })

  it('waits for promote', () => {
    const { apply, pass } = clusterWith(group('db', 'v1'), api('v1'))
    expect(apply(group('db', 'v2', 'Canary=1'), api('v2'))).toEqual(['start db v2'])
    expect(pass(20)).toEqual([])
  })
})

describe('Canary=', () => {
  it('limits an update whose budget is larger, which pauses when the canaries have passed', () => {
    const { commit, pass, application } = clusterWith(group('web@', 'v1'))
    commit([group('web@', 'v2', 'Canary=2', 'MaxUnavailable=3')])
    expect(pass(6)).toEqual(['start web@1 v2', 'start web@2 v2'])
    expect(application().state).toBe('rolling')
    expect(pass(20)).toEqual([])
    expect(application().state).toBe('paused')
  })

  it('of a global unit keeps the new text from a machine that joins', () => {
    const { apply, pass, machines } = clusterWith(group('edge', 'v1', 'Global=true'))
    apply(group('edge', 'v2', 'Global=true', 'Canary=3'))
    machines.set('m4', 'up')
    expect(pass(10)).toEqual(['start edge v1'])
  })
})
