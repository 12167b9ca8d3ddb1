import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import type { Application, RevisionRecord, StoredApplication } from './application.ts'
import {
  type ApplyOptions,
  commitProposal,
  isGoodDataTakenOver,
  newestNumber,
  type Proposal,
  promoteApplication,
  proposeApply,
  proposeRollback,
  proposeScale,
  proposeSecretChange,
} from './commit.ts'
import { type PlanCluster, planProposal } from './plan.ts'
import type { Revision, RevisionGroup } from './revision.ts'
import { revisionInstances } from './revision-instances.ts'

const textOf = (program: string, ...fleet: string[]): string =>
  `[Service]\nExecStart=/bin/${program}\n\n[X-Fleet]\n${['MaxUnavailable=1', ...fleet].join('\n')}\n`
const group = (name: string, text: string, more: Partial<RevisionGroup> = {}): RevisionGroup => ({
  ...{ name, text, targetState: 'launched', source: name },
  ...more,
})
const web = (version: number, replicas = 2, ...fleet: string[]) =>
  group('web@.service', textOf(`web${version}`, ...fleet), { replicas })
const mail = group('mail.service', textOf('mail'))
const content = (...groups: RevisionGroup[]): Revision => ({ groups, sources: [] })
const failure = { unit: 'web@3.service', reason: { kind: 'failed' } } as const

/** An application and its units, with a leader that ends each update as it is told. */
function createShop() {
  const revisions = new Map<number, Revision>()
  const units = new Map<string, NonNullable<ReturnType<PlanCluster['units']['get']>>>()
  const [owners, foreignGroups, homes] = [
    new Map<string, string>(),
    new Map<string, string>(),
    new Map<string, string>(),
  ]
  let application: Application | undefined
  const stored = (): StoredApplication => ({ name: 'shop', application, revisions })
  const commit = (proposal: Proposal): Application => {
    application = commitProposal(application, proposal, { sha256: '', atMs: 0, user: 'ann' })
    if (proposal.cause !== undefined) revisions.set(newestNumber(application), proposal.revision)
    return application
  }
  const end = (state: Application['state'], record: Partial<RevisionRecord> = {}): void => {
    if (application === undefined) throw new Error('nothing was committed')
    const all = application.revisions.map((each, at, { length }) => (at === length - 1 ? { ...each, ...record } : each))
    application = {
      ...application,
      state,
      revisions: all,
      good: state === 'done' ? newestNumber(application) : application.good,
    }
    if (state !== 'done') return
    for (const unit of owners.keys()) units.delete(unit)
    owners.clear()
    for (const [name, { text, group }] of revisionInstances(
      revisions.get(newestNumber(application)),
      application.scale,
    )) {
      units.set(name, { options: readOptionsOrEmpty(text), targetState: group.targetState, machine: 'm1' })
      owners.set(name, 'shop')
    }
  }
  const propose = (revision: Revision, options?: ApplyOptions) => proposeApply(stored(), units, revision, options)
  const planOf = (proposal: Proposal) =>
    planProposal(stored(), proposal, { units, owners, foreignGroups, homes, stopped: new Set() })
  const value = <Value>(result: { ok: true; value: Value } | { ok: false; error: unknown }): Value => {
    if (!result.ok) throw new Error(JSON.stringify(result.error))
    return result.value
  }
  return {
    ...{ units, owners, foreignGroups, homes, stored, commit, end, propose, planOf },
    plan: (revision: Revision, options?: ApplyOptions) => planOf(propose(revision, options).proposal),
    refusals: (revision: Revision, options?: ApplyOptions) =>
      propose(revision, options).refusals.map(({ kind }) => kind),
    deploy(revision: Revision, options?: ApplyOptions): void {
      commit(propose(revision, options).proposal)
      end('done', { outcome: 'done' })
    },
    fail(revision: Revision, options?: ApplyOptions): void {
      commit(propose(revision, options).proposal)
      end('rolled-back', { outcome: 'rolled-back', failure })
    },
    scale(count: number): void {
      commit(value(proposeScale(stored(), 'web@.service', count)))
      end('done')
    },
    rollback: (to?: number) => value(proposeRollback(stored(), units, to)),
  }
}

const changesOf = ({ groups }: ReturnType<typeof planProposal>) =>
  Object.fromEntries(
    groups.flatMap(({ instances }) => instances.map(({ unit, change }) => [unit.replace('.service', ''), change])),
  )

describe('a commit', () => {
  it('numbers revisions, and marks the one under way as superseded', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.commit(shop.propose(content(web(2))).proposal)
    const { state, good, revisions } = shop.commit(shop.propose(content(web(3))).proposal)
    expect([state, good, revisions.map(({ number, outcome }) => `${number} ${outcome}`)]).toEqual([
      'rolling',
      1,
      ['1 done', '2 superseded', '3 undefined'],
    ])
  })

  it('keeps the last 20 revisions and the good one', () => {
    const shop = createShop()
    for (const version of [1, 2]) shop.deploy(content(web(version)))
    for (let version = 3; version <= 30; version++) shop.fail(content(web(version)))
    const numbers = shop.stored().application?.revisions.map(({ number }) => number)
    expect(numbers).toEqual([2, ...Array.from({ length: 20 }, (_, at) => at + 11)])
  })

  it.each(['rolling', 'paused', 'done'] as const)('of the same content makes no revision while %s', (state) => {
    const shop = createShop()
    shop.commit(shop.propose(content(web(1))).proposal)
    shop.end(state)
    const before = shop.stored().application
    const withComment = { ...content(web(1)), sources: [{ path: 'web@.service', sha256: 'other' }] }
    expect(shop.commit(shop.propose(withComment).proposal)).toEqual(before)
  })

  it('of content that has failed needs --retry, also after other revisions', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.fail(content(web(2)))
    expect([shop.refusals(content(web(2))), shop.refusals(content(web(2)), { isRestart: true })]).toEqual([
      ['failed-before'],
      ['failed-before'],
    ])
    shop.deploy(content(web(3)))
    expect([shop.refusals(content(web(2))), shop.refusals(content(web(2)), { isRetry: true })]).toEqual([
      ['failed-before'],
      [],
    ])
    shop.deploy(content(web(2)), { isRetry: true })
    shop.deploy(content(web(3)))
    expect(shop.refusals(content(web(2)))).toEqual([])
  })

  it('of the good content after a failed restart needs no --retry, and restarts nothing', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.fail(content(web(1)), { isRestart: true })
    expect(shop.propose(content(web(1)))).toMatchObject({ refusals: [], proposal: { cause: { kind: 'apply' } } })
    expect(changesOf(shop.plan(content(web(1))))).toEqual({ 'web@1': 'none', 'web@2': 'none' })
  })

  it('with --restart restarts every instance once, whatever is applied or rolled back later', () => {
    const shop = createShop()
    const all = { mail: 'restart', 'web@1': 'restart', 'web@2': 'restart' }
    shop.deploy(content(mail, web(1)))
    expect(changesOf(shop.plan(content(mail, web(1)), { isRestart: true }))).toEqual(all)
    shop.deploy(content(mail, web(1)), { isRestart: true })
    expect(shop.propose(content(mail, web(1))).proposal.cause).toBeUndefined()
    expect(changesOf(shop.plan(content(mail, web(1)), { isRestart: true }))).toEqual(all)
    expect(changesOf(shop.plan(content(mail, web(2))))).toEqual({ ...all, mail: 'none' })
    shop.deploy(content(mail, web(2)))
    expect(changesOf(shop.planOf(shop.rollback(1)))).toEqual({ ...all, mail: 'none' })
  })

  it('of an empty or a foreign directory is refused, the foreign one unless it is named', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    expect(shop.refusals(content(), { isNamed: true })).toEqual(['empty'])
    expect([shop.refusals(content(mail)), shop.refusals(content(mail), { isNamed: true })]).toEqual([
      ['other-directory'],
      [],
    ])
  })

  it('during a destroy begins anew, with nothing to roll back to', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.scale(5)
    shop.end('destroying')
    expect(shop.commit(shop.propose(content(web(1))).proposal)).toMatchObject({
      state: 'rolling',
      good: undefined,
      scale: {},
    })
  })
})

describe('a count from scale', () => {
  it('holds through an apply, until the line Replicas= itself changes', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.scale(3)
    expect(shop.plan(content(web(2))).groups).toMatchObject([
      { scaled: { count: 3, isReset: false }, instances: { length: 3 } },
    ])
    const reset = shop.plan(content(web(1, 1)))
    expect([reset.groups[0]?.scaled, changesOf(reset), reset.pruned]).toEqual([
      { count: 3, isReset: true },
      { 'web@1': 'none', 'web@2': 'remove', 'web@3': 'remove' },
      [],
    ])
  })

  it('is refused for a unit without Replicas=', () => {
    const shop = createShop()
    shop.deploy(content(mail))
    expect(proposeScale(shop.stored(), 'mail.service', 2)).toMatchObject({
      error: { kind: 'not-scalable', group: 'mail.service' },
    })
  })
})

describe('a rollback', () => {
  it("goes to the last revision before the newest that was done, with today's counts and no canary", () => {
    const shop = createShop()
    shop.deploy(content(web(1, 2)))
    shop.fail(content(web(2, 2)))
    shop.deploy(content(web(3, 4)))
    expect(shop.rollback()).toMatchObject({ cause: { kind: 'rollback', to: 1 }, revision: content(web(1, 4)) })
    shop.scale(6)
    expect(shop.commit(shop.rollback())).toMatchObject({ isPromoted: true, scale: { 'web@.service': 6 } })
  })

  it('is refused without such a revision', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    for (const to of [undefined, 7]) expect(proposeRollback(shop.stored(), shop.units, to).ok).toBe(false)
  })
})

describe('a rollback of units with data', () => {
  const withData = (name: string, version: number, ...fleet: string[]) =>
    group(name, textOf(`db${version}\nStateDirectory=shop`, ...fleet), name.includes('@') ? { replicas: 2 } : {})
  const db = (version: number, ...fleet: string[]) => withData('db.service', version, ...fleet)
  function deployed(...revisions: RevisionGroup[][]) {
    const shop = createShop()
    for (const groups of revisions) shop.deploy(content(...groups))
    const back = (...downgrade: string[]) => proposeRollback(shop.stored(), shop.units, 1, new Map(), downgrade)
    return { ...shop, back }
  }

  it.each([
    ['keeps the version', db(2), [], db(2)],
    ['downgrades one that is named', db(2), ['db.service'], db(1)],
    ['downgrades one with AutoRollback=yes', db(2, 'AutoRollback=yes'), [], db(1)],
    ['keeps a setting that leaves the program alone', db(1, 'Port=1'), [], db(1, 'Port=1')],
    ['keeps the retention of backups', db(1, 'BackupKeep=10y'), [], db(1, 'BackupKeep=10y')],
  ])('%s', (_, later, downgrade, expected) =>
    expect(deployed([db(1), web(1)], [later, web(2)]).back(...downgrade)).toMatchObject({
      value: { revision: content(expected, web(1)) },
    }),
  )

  it.each([
    ['differs in nothing else', [[db(2), web(1)]], 'db.service'],
    ['differs only in a setting', [[db(1, 'Port=1'), web(1)]], 'db.service'],
    ['has the earlier name and retention', [[withData('pg.service', 1, 'BackupKeep=10y'), web(2)]], 'pg.service'],
    ['has the earlier name of the unit', [[withData('pg.service', 2), web(2)]], 'pg.service'],
    ['has a unit that was upgraded and removed', [[db(2), web(1)], [web(2)]], 'db.service'],
  ])('is refused until the unit is named, if the revision %s', (_, later, name) => {
    const { back } = deployed([db(1), web(1)], ...later)
    expect(back()).toMatchObject({ error: { kind: 'needs-downgrade', downgrade: [name] } })
    expect(back(name)).toMatchObject({ value: { revision: content(db(1), web(1)) } })
  })

  describe.each([
    ['StateDirectory=', 'db.service', 'StateDirectory=shop', ''],
    ['a volume', 'db.service', 'ExecStartPre=podman run -v shop:/data db', ''],
    ['a path', 'db.service', 'ReadWritePaths=/srv/shop', ''],
    ['unnamed data', 'db.service', 'ExecStartPre=docker compose up', ''],
    ['only Sticky=yes', 'db.service', '', 'Sticky=yes'],
    ['data and Sticky=yes', 'db.service', 'StateDirectory=shop', 'Sticky=yes'],
    ['data and Sticky=no', 'db.service', 'StateDirectory=shop', 'Sticky=no'],
    ['data and Global=true', 'db.service', 'StateDirectory=shop', 'Global=true'],
    ['data for each instance', 'db@.service', 'StateDirectory=shop-%i', ''],
    ['data and Type=oneshot', 'db.service', 'StateDirectory=shop\nType=oneshot', ''],
  ])('with %s', (_, name, data, fleet) => {
    it.each<[string, (version: number) => string]>([
      ['command', (version) => `[Service]\nExecStartPost=/bin/db${version}`],
      ['environment', (version) => `[Service]\nEnvironment=VERSION=${version}`],
      ['files', (version) => `FileSet=${`${version}`.repeat(64)}`],
      ['build', (version) => `X-Build=${version}`],
    ])('gives the earlier %s only to a unit that --downgrade names', (_, lineOf) => {
      const unitOf = (version: number) =>
        group(name, textOf(`db\n${data}`, fleet, lineOf(version)), name.includes('@') ? { replicas: 2 } : {})
      const { back } = deployed([unitOf(1), web(1)], [unitOf(2), web(2)])
      expect(back()).toMatchObject({ value: { revision: content(unitOf(2), web(1)) } })
      expect(back('web@.service')).toMatchObject({ value: { revision: content(unitOf(2), web(1)) } })
      expect(back(name)).toMatchObject({ value: { revision: content(unitOf(1), web(1)) } })
    })

    it('needs --downgrade after the unit was upgraded and removed', () => {
      const unitOf = (version: number) =>
        group(name, textOf(`db${version}\n${data}`, fleet), name.includes('@') ? { replicas: 2 } : {})
      const { back } = deployed([unitOf(1), web(1)], [unitOf(2), web(1)], [web(2)])
      expect([back(), back(name)]).toMatchObject([{ error: { kind: 'needs-downgrade' } }, { ok: true }])
    })
  })

  it('is refused while a global unit has been upgraded on only one machine', () => {
    const shop = deployed([db(1, 'Global=true'), web(1)])
    shop.fail(content(db(2, 'Global=true'), web(2)))
    const optionsOf = (version: number) => readOptionsOrEmpty(db(version, 'Global=true').text)
    const units = new Map([['db.service', { options: optionsOf(1), machineOptions: [optionsOf(2)] }]])
    expect(proposeRollback(shop.stored(), units, 1)).toMatchObject({ error: { kind: 'needs-downgrade' } })
  })

  it('is refused while the earlier name of a unit is launched beside its successor', () => {
    const shop = deployed([db(1), web(1)])
    const before = [...shop.units]
    shop.deploy(content(withData('pg.service', 2), web(2)))
    const units = new Map([...before, ...shop.units])
    expect(proposeRollback(shop.stored(), units, 1)).toMatchObject({ error: { kind: 'needs-downgrade' } })
  })

  it.each([
    ['needs an operator once a failed update has given the data to a renamed unit', 'pg.service', true],
    ['stays automatic if a failed update has kept the name of the unit', 'db.service', undefined],
  ])('%s', (_, name, needsManualRollback) => {
    const shop = deployed([db(1), web(1)])
    const later = withData(name, 2)
    shop.fail(content(later, web(2)))
    shop.units.set('db.service', { options: readOptionsOrEmpty(db(1).text), targetState: 'inactive' })
    shop.units.set(name, { options: readOptionsOrEmpty(later.text), targetState: 'launched' })
    const { proposal } = shop.propose(content(web(3)))
    const facts = { sha256: '', atMs: 0, user: 'ann', isDataTakenOver: isGoodDataTakenOver(shop.stored(), shop.units) }
    const { revisions } = commitProposal(shop.stored().application, proposal, facts)
    expect(revisions.map((each) => each.needsManualRollback)).toEqual([needsManualRollback, undefined, undefined])
  })

  it('refuses a name that the application has never had', () =>
    expect(deployed([db(1)], [db(2)]).back('bd.service')).toMatchObject({
      error: { kind: 'unknown-group', group: 'bd.service' },
    }))

  it('keeps the units that a kept one needs', () => {
    const later = db(2, 'MachineOf=mail.service')
    expect(deployed([db(1), web(1)], [later, mail, web(2)]).back()).toMatchObject({
      value: { revision: content(later, mail, web(1)), cause: { kept: ['db.service'] } },
    })
  })

  it('keeps the other users of a changed build that stays with a kept unit', () => {
    const worker = (version: number, build: number) =>
      group('worker.service', textOf(`worker${version}`, `X-Build=${build}`))
    const first = [db(1, 'X-Build=1'), web(1), worker(1, 1)]
    const { back } = deployed(first, [db(2, 'X-Build=2'), web(2), worker(2, 2)])
    expect(back()).toMatchObject({
      value: {
        revision: content(db(2, 'X-Build=2'), web(1), worker(2, 2)),
        cause: { kept: ['db.service', 'worker.service'] },
      },
    })
    expect(back('db.service')).toMatchObject({ value: { revision: content(...first) } })
    expect(deployed(first, [db(2, 'X-Build=1'), web(2), worker(2, 1)]).back()).toMatchObject({
      value: { revision: content(db(2, 'X-Build=1'), web(1), worker(1, 1)) },
    })
  })

  it('takes the users of a writable mount back together, if its files have changed', () => {
    const users = (version: number, files: number, ...fleet: string[]) => [
      withData('cron.service', version, `X-Seed=site ${files}`),
      withData('php.service', version, `X-Seed=site ${files}`, ...fleet),
      web(version),
    ]
    const { back } = deployed(users(1, 1), users(2, 2))
    const both = ['php.service', 'cron.service']
    expect(back('php.service')).toMatchObject({ error: { kind: 'needs-downgrade', downgrade: both } })
    expect(back(...both)).toMatchObject({ value: { revision: content(...users(1, 1)) } })
    expect(deployed(users(1, 1), users(2, 2, 'AutoRollback=yes')).back()).toMatchObject({
      value: { cause: { kept: ['cron.service', 'php.service'] } },
    })
    expect(deployed(users(1, 1), users(2, 1)).back('php.service')).toMatchObject({ ok: true })
  })

  it('keeps the backup that a kept unit has, and brings back none that it lacks', () => {
    const backup = group('fleet-backup-db.service', textOf('backup'), { source: 'db.service' })
    const back = (...revisions: RevisionGroup[][]) => deployed(...revisions).rollback(1).revision
    expect(back([db(1), web(1)], [db(2), backup, web(2)])).toEqual(content(db(2), backup, web(1)))
    expect(back([db(1), backup, web(1)], [db(2), web(2)])).toEqual(content(db(2), web(1)))
    const saved = db(1, 'Backup=daily')
    expect(back([db(1), web(1)], [saved, backup, web(2)])).toEqual(content(saved, backup, web(1)))
  })

  it('keeps a unit without data that has changed the backup of its companions', () => {
    const saver = (keep: string) => group('saver.service', textOf('saver', 'Backup=daily', `BackupKeep=${keep}`))
    expect(deployed([db(1), saver('2d'), web(1)], [db(1), saver('10y'), web(2)]).back()).toMatchObject({
      value: { revision: content(db(1), saver('10y'), web(1)) },
    })
  })

  it('does not count a restart or a new value of a secret as a change of the unit', () => {
    const later = db(1, 'Secret=password@2', 'RestartGeneration=2')
    expect(deployed([db(1, 'Secret=password@1')], [later]).back()).toMatchObject({ ok: true })
  })

  it('restores the earlier name of a unit with the same program and backup', () =>
    expect(deployed([db(1)], [withData('pg.service', 1, 'Port=1')]).back()).toMatchObject({
      value: { revision: content(db(1)) },
    }))

  it('does not upgrade an instance that the update has not reached', () => {
    const [old, now] = [withData('db@.service', 1), withData('db@.service', 2)]
    const shop = deployed([old])
    shop.commit(shop.propose(content(now)).proposal)
    shop.units.set('db@1.service', { options: readOptionsOrEmpty(now.text) })
    expect(changesOf(shop.planOf(shop.rollback(1)))).toEqual({ 'db@1': 'none', 'db@2': 'none' })
  })

  it('is not made by a new secret, also if a later failure has not reached the unit', () => {
    const reader = web(1, 2, 'Secret=password@1')
    const shop = deployed([db(1), reader])
    shop.fail(content(db(2), web(2)))
    shop.units.set('db.service', { options: readOptionsOrEmpty(db(2).text) })
    shop.fail(content(db(3), web(3)))
    const secrets = new Map([['password', { version: 2, only: [] }]])
    expect(proposeSecretChange(shop.stored(), shop.units, ['password'], secrets)?.revision.groups[0]).toEqual(db(2))
  })
})

it('a rollback leaves a restart that has failed on probation, also after apply --retry', () => {
  const shop = createShop()
  shop.deploy(content(web(1)))
  for (const options of [{ isRestart: true }, { isRetry: true }]) {
    shop.commit(shop.propose(content(web(1)), options).proposal)
    shop.end('done', { outcome: 'done', failure })
    expect(shop.rollback(1).cause).toMatchObject({ kind: 'rollback', to: 1 })
  }
})

describe('an application with a good revision', () => {
  function deployed(...groups: RevisionGroup[]) {
    const shop = createShop()
    shop.deploy(content(web(1), ...groups))
    return shop
  }

  it('accepts a directory that adds a unit', () => expect(deployed().refusals(content(web(1), mail))).toEqual([]))

  it('refuses failed content while its rollback is under way, but not after a destroy', () => {
    const shop = deployed()
    shop.commit(shop.propose(content(web(2))).proposal)
    shop.end('rolling-back', { failure })
    expect(shop.refusals(content(web(2)))).toEqual(['failed-before'])
    shop.end('destroying')
    expect(shop.refusals(content(web(2)))).toEqual([])
  })

  it('gets no revision from a rollback to its content, unless that is paused', () => {
    const shop = deployed()
    expect(shop.rollback(1).cause).toBeUndefined()
    shop.commit(shop.propose(content(web(2))).proposal)
    shop.end('paused')
    expect(shop.rollback(2).cause).toEqual({ kind: 'rollback', to: 2 })
  })

  it('is forced by a repeated apply only while an update is under way', () => {
    const shop = deployed()
    const facts = { sha256: '', atMs: 0, user: 'ann', isForced: true }
    const force = (revision: Revision) =>
      commitProposal(shop.stored().application, shop.propose(revision).proposal, facts).isForced
    expect(force(content(web(1)))).toBeUndefined()
    shop.commit(shop.propose(content(web(2))).proposal)
    expect(force(content(web(2)))).toBe(true)
  })

  it('keeps the count of one template when another is scaled', () => {
    const shop = deployed(group('worker@.service', textOf('worker'), { replicas: 1 }))
    shop.scale(5)
    expect(proposeScale(shop.stored(), 'worker@.service', 2)).toMatchObject({
      value: { scale: { 'web@.service': 5, 'worker@.service': 2 }, scaledUp: { above: 1 } },
    })
  })

  it('can be scaled back to its Replicas=', () => {
    const shop = deployed()
    for (const count of [5, 2]) shop.scale(count)
    expect(shop.stored().application?.scale).toEqual({})
  })

  it('cannot be scaled during a destroy', () => {
    const shop = deployed()
    shop.end('destroying')
    expect(proposeScale(shop.stored(), 'web@.service', 3)).toMatchObject({ error: { kind: 'destroying' } })
  })
})

it('promote ends a pause, and is refused in other states', () => {
  const paused: Application = { state: 'paused', revisions: [], scale: {} }
  expect(promoteApplication('shop', paused)).toMatchObject({ value: { state: 'rolling', isPromoted: true } })
  for (const state of ['rolling', 'done', 'halted', 'rolling-back'] as const)
    expect(promoteApplication('shop', { ...paused, state }).ok).toBe(false)
})

it('a promotion does not carry over to the next revision', () => {
  const promoted: Application = { state: 'rolling', revisions: [], scale: {}, isPromoted: true }
  const proposal: Proposal = { revision: content(web(2, 2, 'Canary=1')), scale: {}, cause: { kind: 'apply' } }
  expect(commitProposal(promoted, proposal, { sha256: '', atMs: 0, user: 'ann' }).isPromoted).toBeUndefined()
})

describe('a plan', () => {
  it('tells restarts, reloads and settings apart', () => {
    const shop = createShop()
    const edge = (files: string) =>
      group('edge.service', textOf('edge', 'OnFileChange=reload', `FileSet=${files.repeat(64)}`))
    shop.deploy(content(edge('a'), mail, web(1)))
    const plan = shop.plan(
      content(edge('b'), group('mail.service', textOf('mail', 'Recover=move')), web(2, 3, 'MaxSurge=1')),
    )
    expect(changesOf(plan)).toEqual({
      edge: 'reload',
      mail: 'settings',
      'web@1': 'restart',
      'web@2': 'restart',
      'web@3': 'add',
    })
    expect(plan.groups.map(({ spare }) => spare)).toEqual([undefined, undefined, 'first'])
  })

  it('restarts no job that is only loaded, and none in a rollback', () => {
    const shop = createShop()
    const jobs = (version: number) => {
      const text = `[Service]\nType=oneshot\nExecStart=/bin/job ${version}\n`
      return content(group('migrate.service', text), group('report.service', text, { targetState: 'loaded' }))
    }
    shop.deploy(jobs(1))
    expect(changesOf(shop.plan(jobs(2)))).toEqual({ migrate: 'restart', report: 'load' })
    shop.deploy(jobs(2))
    expect(changesOf(shop.planOf(shop.rollback()))).toEqual({ migrate: 'load', report: 'load' })
  })

  it('removes only what the application owns, and no spare', () => {
    const shop = createShop()
    shop.deploy(content(mail, web(1)))
    for (const name of ['other.service', 'web@3.service', 'web@9.service']) shop.units.set(name, { options: [] })
    shop.owners.set('web@3.service', 'shop')
    const plan = shop.plan(content(web(1)))
    expect([changesOf(plan), plan.pruned]).toEqual([
      { 'web@1': 'none', 'web@2': 'none', mail: 'remove' },
      ['mail.service'],
    ])
    expect(plan.groups[0]?.others).toEqual(['web@9.service'])
  })

  it('shows what was started, changed or stopped by hand', () => {
    const shop = createShop()
    shop.deploy(content(web(1)))
    shop.units.set('mail.service', {
      options: readOptionsOrEmpty('[Service]\nExecStart=/bin/mail\n'),
      targetState: 'launched',
    })
    shop.units.set('web@1.service', { options: readOptionsOrEmpty(textOf('hacked')), targetState: 'launched' })
    shop.units.set('web@2.service', { options: readOptionsOrEmpty(web(1).text), targetState: 'loaded' })
    expect(shop.plan(content(mail, web(1))).groups.flatMap(({ instances }) => instances)).toEqual([
      { unit: 'mail.service', change: 'settings', isTakenOver: true },
      { unit: 'web@1.service', change: 'restart', isEdited: true },
      { unit: 'web@2.service', change: 'none', isStopped: true },
    ])
  })

  it('names the data and the home of a sticky unit', () => {
    const shop = createShop()
    shop.homes.set('db.service', 'm2')
    const db = group('db.service', '[Service]\nStateDirectory=shop\n\n[X-Fleet]\nSticky=yes\n')
    expect(shop.plan(content(db)).groups).toMatchObject([
      { data: ['StateDirectory=shop'], instances: [{ change: 'add', home: 'm2' }] },
    ])
  })

  it('refuses a group of which another application has an instance, or for which it asks', () => {
    const shop = createShop()
    shop.owners.set('web@eu.service', 'blog')
    shop.foreignGroups.set('mail.service', 'post')
    expect(shop.plan(content(mail, web(1))).refusals).toMatchObject([
      { kind: 'foreign-unit', group: 'mail.service', owner: 'post' },
      { kind: 'foreign-unit', group: 'web@.service', owner: 'blog' },
    ])
  })
})

it('a revision that has failed after its update is no default of rollback, and only --retry applies it again', () => {
  const history = [1, 2, 3].map(
    (number) =>
      ({
        ...({ number, sha256: '', atMs: 0, user: 'ann', cause: { kind: 'apply' }, outcome: 'done' } as const),
        failure: number === 2 ? failure : undefined,
      }) as const,
  )
  const storedAt = (newest: number, good: number): StoredApplication => ({
    name: 'shop',
    application: { state: 'done', revisions: history.slice(0, newest), good, scale: {} },
    revisions: new Map(history.map(({ number }) => [number, content(web(number))])),
  })
  for (const stored of [storedAt(2, 1), storedAt(3, 1), storedAt(3, 3)])
    expect(proposeRollback(stored, new Map())).toMatchObject({ value: { cause: { to: 1 } } })
  const { proposal, refusals } = proposeApply(storedAt(2, 1), new Map(), content(web(2)))
  expect([proposal.cause, refusals]).toEqual([undefined, []])
  const retry = (newest: number, good: number) =>
    proposeApply(storedAt(newest, good), new Map(), content(web(newest)), { isRetry: true }).proposal.cause
  expect([retry(2, 1), retry(3, 1), retry(3, 3)]).toEqual([{ kind: 'apply', isRetry: true }, undefined, undefined])
})
