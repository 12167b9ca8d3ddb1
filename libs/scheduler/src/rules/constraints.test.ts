import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import { applyTasks } from '../apply-tasks.ts'
import { explain } from '../explain/explain.ts'
import { findRemedies, remedyText } from '../explain/remedies.ts'
import type { Machine, Unit } from '../model.ts'
import { planCluster } from '../plan-cluster.ts'
import { createPlanner } from '../planner.ts'
import { fleetPolicy, fleetRankOnly, type Policy } from '../policy.ts'
import { planRebalance } from '../rebalance/plan-rebalance.ts'
import { unitFromText } from '../unit-from.ts'
import { checkPlan } from './check-plan.ts'
import { isConflict } from './conflict.ts'
import { type PlacementFacts, withConstraints } from './constraints.ts'
import type { DataCopy } from './data-homes.ts'
import { computeTargetUnits } from './target-units.ts'
import { withTriggerAffinity } from './trigger-affinity.ts'

const unit = (name: string, lines: string, machine?: string): Unit =>
  unitFromText(`${name}.service`, `[X-Fleet]\n${lines.replaceAll('; ', '\n')}\n`, { machine })
const container = (name: string, publish: string, machine?: string): Unit =>
  unitFromText(`${name}.service`, `[Service]\nExecStart=/usr/bin/docker run -p ${publish} nginx\n`, { machine })
const machines = (...ids: string[]): Machine[] => ids.map((id) => ({ id, metadata: {} }))
const stateOf = (live: readonly Machine[], units: readonly Unit[], facts: Partial<PlacementFacts> = {}) => ({
  machines: live,
  rankOnly: fleetRankOnly,
  units: withConstraints(units, { homes: new Map(), ...facts }),
})

/** The machine of each unit after the plan, by its name without the suffix. The plan must break no rule. */
function placed(live: readonly Machine[], units: readonly Unit[], facts?: Partial<PlacementFacts>, policy?: Policy) {
  const state = stateOf(live, units, facts)
  const { tasks } = planCluster(state, policy)
  if (policy === undefined) expect(checkPlan(state, tasks)).toEqual([])
  return Object.fromEntries(applyTasks(state, tasks).units.map(({ name, machine }) => [name.slice(0, -8), machine]))
}

describe('a home', () => {
  const homes = new Map([['db.service', 'm2']])
  const tied = (machine?: string) => [
    unit('backup', 'MachineOf=db.service', machine),
    unit('db', 'Sticky=yes; MachineOf=volume.service', machine),
    unit('log', 'MachineOf=volume.service', machine),
    unit('volume', '', machine),
  ]
  const allOn = (machine: string) => ({ backup: machine, db: machine, log: machine, volume: machine })

  it('keeps a unit and all that is tied to it in either direction on a lost machine', () => {
    expect(placed(machines('m1'), tied('m2'), { homes })).toEqual(allOn('m2'))
  })

  it('holds before it is stored', () => expect(placed(machines('m1'), tied('m2'))).toEqual(allOn('m2')))

  it('draws them back to it', () => {
    expect(placed(machines('m1', 'm2'), tied(), { homes })).toEqual(allOn('m2'))
    expect(placed(machines('m1', 'm2'), tied('m1'), { homes })).toEqual(allOn('m2'))
  })

  it('takes a unit off a lost machine that is not its home, which would start it at its return', () => {
    expect(placed([], [unit('db', 'Sticky=yes', 'm1')], { homes })).toEqual({ db: undefined })
  })

  it('binds a unit whose text no longer says Sticky=, but not one with Sticky=no', () => {
    expect(placed(machines('m1'), [unit('db', '')], { homes })).toEqual({ db: undefined })
    expect(placed(machines('m1'), [unit('db', 'Sticky=no')], { homes })).toEqual({ db: 'm1' })
  })

  it('is not passed on through a global unit', () => {
    const units = [
      unit('db', 'MachineOf=net.service'),
      unit('net', 'Global=true'),
      unit('web', 'MachineOf=net.service'),
    ]
    expect(placed(machines('m1'), units, { homes })).toMatchObject({ db: undefined, web: 'm1' })
  })

  it('of each unit holds when two sticky units on different machines become tied', () => {
    const units = [unit('a', 'Sticky=yes', 'm1'), unit('db', 'Sticky=yes; MachineOf=a.service', 'm2')]
    expect(placed(machines('m1', 'm2'), units, { homes })).toEqual({ a: 'm1', db: undefined })
  })

  it.each([undefined, fleetPolicy])('does not give way to Replaces=', (policy) => {
    const units = [unit('a', 'Replaces=db.service', 'm2'), unit('db', 'Sticky=yes', 'm2')]
    expect(placed(machines('m1', 'm2'), units, { homes }, policy)).toMatchObject({ db: 'm2' })
  })

  it('wins a conflict, whatever the names', () => {
    const units = [unit('a', 'Conflicts=db.service', 'm2'), unit('db', 'Sticky=yes', 'm2')]
    expect(placed(machines('m1', 'm2'), units, { homes })).toEqual({ a: 'm1', db: 'm2' })
  })

  it('leaves a unit waiting when it lacks the metadata', () => {
    const live = [{ id: 'm1', metadata: { disk: 'ssd' } }, ...machines('m2')]
    expect(placed(live, [unit('db', 'Sticky=yes; MachineMetadata=disk=ssd', 'm2')], { homes })).toEqual({
      db: undefined,
    })
  })

  it('is explained, with the return of the machine as the remedy', () => {
    const state = stateOf(machines('m1'), tied('m2'), { homes })
    expect(explain(state, 'volume.service').lines.slice(1)).toEqual([
      'm1: the data of db.service is on m2',
      'sticky: it is tied by MachineOf= to db.service, whose data is on m2, so the unit can run only on that machine',
    ])
    expect(findRemedies(createPlanner(state), 'db.service').map(remedyText)).toEqual(['bring back machine m2'])
  })
})

describe('a fixed port', () => {
  it.each([
    [unit('a', 'Port=80'), unit('b', 'Port=web:80'), undefined],
    [unit('a', 'Port=80'), container('b', '80:8080'), undefined],
    [container('a', '127.0.0.1:80:80'), container('b', '80:80'), undefined],
    [container('a', '127.0.0.1:80:80'), container('b', '127.0.0.1:80:81'), undefined],
    [container('a', '127.0.0.1:80:80'), container('b', '10.0.0.1:80:80'), 'm1'],
    [unit('a', 'Port=53'), unit('b', 'Port=53/udp'), 'm1'],
    [unit('a', 'Port=auto'), unit('b', 'Port=auto'), 'm1'],
    [{ ...container('a', '80:80'), targetState: 'loaded' as const }, container('b', '80:80'), 'm1'],
  ])('keeps units apart only if they would collide (%#)', (one, other, machine) => {
    expect(placed(machines('m1'), [one, other])).toEqual({ a: 'm1', b: machine })
  })

  it('of a global unit is taken on all its machines, and is named in the explanation', () => {
    const state = stateOf(machines('m1'), [unit('edge', 'Global=true; Port=80'), unit('web', 'Port=80')])
    expect(explain(state, 'web.service').lines[1]).toBe('m1: port 80/tcp is taken by edge.service')
  })

  it("of a follower steers the choice of its peer's machine", () => {
    const busy = [unit('x', '', 'm2'), unit('y', '', 'm2'), container('old', '80:80', 'm1')]
    const units = [...busy, unit('pod', ''), unit('web', 'Port=80; MachineOf=pod.service')]
    expect(placed(machines('m1', 'm2'), units)).toMatchObject({ pod: 'm2', web: 'm2' })
  })
})

describe('Spread=', () => {
  const zoned = Object.entries({ m1: 'a', m2: 'a', m3: 'a', m4: 'b' }).map(([id, zone]) => ({ id, metadata: { zone } }))
  const web = (number: number, machine?: string) => unit(`web@${number}`, 'Spread=zone', machine)

  it('prefers the value with the fewest instances, then the machine with the fewest, to a low load', () => {
    const others = [unit('x', '', 'm4'), unit('y', '', 'm4')]
    expect(Object.values(placed(zoned, [web(1), web(2), web(3), web(4), ...others])).slice(0, 4)).toEqual([
      'm1',
      'm4',
      'm2',
      'm4',
    ])
  })

  it('never keeps a unit waiting', () => {
    const units = [1, 2].map((number) => unit(`web@${number}`, 'Spread=machine'))
    expect(placed(machines('m1'), units)).toEqual({ 'web@1': 'm1', 'web@2': 'm1' })
  })

  it('does not count spares, so the instances are even when the spare has gone', () => {
    const units = [web(1, 'm1'), web(2), web(3, 'm4')]
    expect(placed(zoned, units)['web@2']).toBe('m2')
    expect(placed(zoned, units, { spares: ['web@3.service'] })['web@2']).toBe('m4')
  })
})

describe('a move', () => {
  const live = [...machines('m1', 'm2'), { id: 'm3', metadata: { disk: 'ssd' } }]
  const pair = (more: string, one = 'm1', other = 'm1') => [
    unit('side', `MachineOf=web.service; ${more}`, one),
    unit('web', 'MaxUnavailable=1', other),
  ]
  const move = { unit: 'side.service', from: 'm1' }
  const draining = new Set(['m1'])

  it('takes the companions to a machine that fits them all', () => {
    const ssd = live.map((machine) => (machine.id === 'm1' ? { ...machine, metadata: { disk: 'ssd' } } : machine))
    expect(placed(ssd, pair('MachineMetadata=disk=ssd'), { moves: [move] })).toEqual({ side: 'm3', web: 'm3' })
  })

  it.each([
    [{ to: 'm3' }, 'm3'],
    [{ avoid: ['m2'] }, 'm3'],
    [{ to: 'gone' }, 'm1'],
    [{ avoid: ['m2', 'm3'] }, 'm1'],
  ])('with %j ends on %s', (where, machine) => {
    expect(placed(live, pair(''), { moves: [{ ...move, ...where }] })).toEqual({ side: machine, web: machine })
  })

  it('is awaited on a draining machine by a unit with a budget and its companions, but by no other', () => {
    const units = [...pair(''), unit('plain', '', 'm1')]
    expect(placed(live.slice(1), units, { draining })).toEqual({ side: 'm1', web: 'm1', plain: 'm2' })
    expect(placed(live.slice(1), pair(''), { draining, moves: [move] })).toEqual({ side: 'm2', web: 'm2' })
  })

  it('that was half written is finished', () => {
    const facts = { draining, moves: [{ ...move, to: 'm3' }] }
    const [side, web] = [unit('side', 'MachineOf=web.service', 'm1'), unit('web', 'MaxUnavailable=1')]
    expect(placed(live.slice(1), [{ ...side, settings: web.settings }, web], facts)).toEqual({ side: 'm3', web: 'm3' })
  })

  it('takes a sticky unit away only if it names the destination', () => {
    const db = [unit('db', 'Sticky=yes', 'm1')]
    expect(placed(live, db, { moves: [{ unit: 'db.service', from: 'm1' }] })).toEqual({ db: 'm1' })
    expect(placed(live, db, { moves: [{ unit: 'db.service', from: 'm1', to: 'm3' }] })).toEqual({ db: 'm3' })
  })
})

describe('SecretOnly=', () => {
  const claiming = { id: 'a', metadata: { role: 'db' } }
  const labelled = { ...claiming, id: 'b', apiMetadata: { role: 'db' } }

  it('believes only metadata that was set through the API, also for a follower and a global unit', () => {
    expect(placed([claiming, labelled], [unit('db', 'SecretOnly=role=db', 'a')])).toEqual({ db: 'b' })
    const follower = unit('db', `SecretSet=${'1'.repeat(64)}; SecretOnly=role=db; MachineOf=net.service`)
    expect(placed([claiming, labelled], [unit('net', ''), follower])).toEqual({ net: 'b', db: 'b' })
    const global = stateOf([claiming, labelled], [unit('db', 'SecretOnly=role=db; Global=true')])
    expect(explain(global, 'db.service').situation).toEqual({ kind: 'global', machines: ['b'] })
  })

  it('is explained, with the label as its remedy', () => {
    const state = stateOf([claiming], [unit('db', 'SecretOnly=role=db')])
    expect(explain(state, 'db.service').lines[1]).toContain('only for machines with role=db, set through the API')
    expect(findRemedies(createPlanner(state), 'db.service').map(remedyText)).toEqual(['relabel a role=db'])
  })
})

describe('each way to another machine', () => {
  const offer = {
    metadata: { k: 'v', rack: 'b' },
    apiMetadata: { k: 'v' },
    capacity: { memory: 100, cpu: 100, gpu: 1 },
  }
  const from: Machine = { ...offer, id: 'from', metadata: { k: 'v', rack: 'a' } }
  const to: Machine = { ...offer, id: 'to' }
  const pinned = (name: string, lines: string, machine: string) => {
    const own = unit(name, lines, machine)
    return { ...own, requirements: { ...own.requirements, machineId: machine } }
  }

  /** The lines of `web@1`, how the machine `to` differs, and the unit that it has. */
  type Obstacle = readonly [lines: string, machine: Partial<Machine>, other?: Unit]
  const obstacles: Readonly<Record<string, Obstacle>> = {
    'a cordon': ['', { isCordoned: true }],
    'MachineID=': ['MachineID=from', {}],
    'MachineMetadata=': ['MachineMetadata=k=v', { metadata: {} }],
    'one of two keys of MachineMetadata=': ['MachineMetadata=k=v rack=a', {}],
    'MachineLabel=': ['MachineLabel=k=v', { apiMetadata: {} }],
    'the value of MachineLabel=': ['MachineLabel=k=v', { apiMetadata: { k: 'other' } }],
    'SecretOnly=': ['SecretOnly=k=v', { apiMetadata: {} }],
    ...Object.fromEntries(
      ['MachineLabel', 'SecretOnly'].flatMap((key) =>
        ['k=v z=a', 'z=a k=v', 'k=v k=other', `k=v; ${key}=z=a`, `z=a; ${key}=k=v`].map((pairs): [string, Obstacle] => [
          `one pair of ${key}=${pairs}`,
          [`${key}=${pairs}`, {}],
        ]),
      ),
    ),
    'MachineLabel= beside a matching SecretOnly=': ['MachineLabel=z=a; SecretOnly=k=v', {}],
    'SecretOnly= beside a matching MachineLabel=': ['MachineLabel=k=v; SecretOnly=z=a', {}],
    'its own Conflicts=': ['Conflicts=x.service', {}, pinned('x', '', 'to')],
    'the Conflicts= of another unit': ['', {}, pinned('x', 'Conflicts=web@*', 'to')],
    'Port=': ['Port=80', {}, pinned('x', 'Port=80', 'to')],
    'Memory=': ['Memory=60', {}, pinned('x', 'Memory=41', 'to')],
    'the Memory= of a global unit': ['Memory=60', {}, pinned('x', 'Memory=41; Global=true', 'to')],
    'Resource=': ['Resource=gpu=1', {}, pinned('x', 'Resource=gpu=1', 'to')],
    'a Resource= that the machine lacks': ['Resource=gpu=1', { capacity: { memory: 100 } }],
    'MaxPer= of a machine': ['MaxPer=machine=1', {}, pinned('web@2', 'MaxPer=machine=1', 'to')],
    'MaxPer= of a rack': ['MaxPer=rack=1', {}, pinned('web@2', 'MaxPer=rack=1', 'to')],
    'the second limit of MaxPer=': ['MaxPer=rack=2 machine=1', {}, pinned('web@2', 'MaxPer=rack=2 machine=1', 'to')],
    'MaxPer= without its label': ['MaxPer=rack=1', { metadata: {} }],
  }

  /** Each way gives the machine of `web@1`, which it would take to `to` if nothing stood in the way. */
  const ways: Readonly<Record<string, (web: Unit, target: Machine, others: readonly Unit[]) => string | undefined>> = {
    'a first placement': (web, target, others) =>
      placed([target], [{ ...web, machine: undefined }, ...others])['web@1'],
    'a failover': (web, target, others) => placed([target], [web, ...others])['web@1'],
    'a drain': (web, target, others) => placed([target], [web, ...others], { draining: new Set(['from']) })['web@1'],
    'a move': (web, target, others) =>
      placed([from, target], [web, ...others], { moves: [{ unit: web.name, from: 'from', to: 'to' }] })['web@1'],
    'Replaces=': (web, target, others) =>
      placed([from, target], [web, pinned('new', 'Replaces=web@1.service', 'from'), ...others])['web@1'],
    'a rebalance': (web, target, others) => {
      const crowd = ['a', 'b', 'c'].map((name) => pinned(name, 'Memory=1', 'from'))
      const large = { ...from, capacity: { memory: 70, cpu: 100, gpu: 1 } }
      return planRebalance(stateOf([large, target], [web, ...crowd, ...others]), { maxMoves: 1 }).moves[0]?.to
    },
  }

  it.each(Object.entries(ways))('%s respects every rule of placement', (_, machineOf) => {
    const arrives = ([lines, machine, other]: Obstacle): boolean =>
      machineOf(unit('web@1', lines, 'from'), { ...to, ...machine }, other ? [other] : []) === 'to'
    expect(Object.entries(obstacles).flatMap(([name, obstacle]) => (arrives(obstacle) ? name : []))).toEqual([])
    const fitting = ['', 'MachineMetadata=k=v; MachineLabel=k=v; SecretOnly=k=v; Port=80; MaxPer=rack=1 machine=1']
    for (const lines of fitting) expect(arrives([lines, {}]), lines).toBe(true)
  })
})

const loaded = (each: Unit): Unit => ({ ...each, targetState: 'loaded' })
const oneshot = '[Service]; Type=oneshot'

describe.each(['MachineMetadata=k=v', 'MachineLabel=k=v', 'SecretOnly=k=v', 'MachineLabel=k=v; SecretOnly=k=v'])(
  'with %s, on a machine that has lost the label,',
  (key) => {
    const labelled = { id: 'm2', metadata: { k: 'v' }, apiMetadata: { k: 'v' } }
    const web = (lines = '') => unit('web', `${key}; ${lines}`, 'm1')
    const follower = (lines: string) => unit('side', `MachineOf=web.service; ${lines}`, 'm1')

    it.each<[string, readonly Unit[]]>([
      ['a unit with a budget', [web('MaxUnavailable=1')]],
      ['a oneshot', [web(oneshot)]],
      ['the companion of a unit with a budget', [web(), follower('MaxUnavailable=1')]],
      ['the companion of a oneshot', [web(), follower(oneshot)]],
    ])('%s waits for a step, unless it has restricted secrets or its own text has changed', (_, units) => {
      const stays = key.includes('SecretOnly') ? undefined : 'm1'
      expect(placed(machines('m1'), units)['web']).toBe(stays)
      expect(placed(machines('m1'), units, { requiresNewLabels: () => true })['web']).toBeUndefined()
      const state = stateOf([...machines('m1'), labelled], units)
      const machineAfter = (defersPlannedMoves: boolean) =>
        planCluster(state, { defersPlannedMoves }).placement.get('web.service')
      expect([machineAfter(true), machineAfter(false)]).toEqual([stays ?? 'm2', 'm2'])
    })

    it.each([
      ['a plain unit', web()],
      ['a stopped unit with a budget', loaded(web('MaxUnavailable=1'))],
    ])('%s leaves at once', (_, each) => expect(placed(machines('m1'), [each])).toEqual({ web: undefined }))
  },
)

it.each([
  ['a budget', 'MaxUnavailable=1'],
  ['a oneshot', oneshot],
])('neither a drain nor Replaces= moves the companions of %s without a step', (_, lines) => {
  const names = ['a', 'b', 'c']
  for (const held of names) {
    const units = names.map((name, at) =>
      unit(name, `${at === 0 ? '' : `MachineOf=${names[at - 1]}.service`}; ${name === held ? lines : ''}`, 'm1'),
    )
    expect(placed(machines('m2'), units, { draining: new Set(['m1']) }), held).toEqual({ a: 'm1', b: 'm1', c: 'm1' })
    const replaced = stateOf(machines('m1', 'm2'), [...units, unit('new', 'Replaces=a.service', 'm1')])
    expect(planCluster(replaced, { defersPlannedMoves: true }).tasks, held).toEqual([])
    expect(planCluster(replaced).placement.get('c.service'), held).toBe('m2')
  }
})

describe('two units that exclude each other', () => {
  const run = (options: string) => `[Service]; ExecStart=/usr/bin/docker run ${options} nginx; [X-Fleet]`
  const causes: readonly (readonly [cause: string, one: string, other: string])[] = [
    ['Conflicts= of the first', 'Conflicts=x.service z.service', ''],
    ['Conflicts= of the second', '', 'Conflicts=x.service a.service'],
    ['their second ports', 'Port=one:81; Port=two:80', 'Port=one:82; Port=two:80'],
    ['a UDP port', 'Port=53/udp', run('-p 53:53/udp')],
    ['their second published ports', run('-p 81:1 -p 80:2'), run('-p 82:1 -p 80:2')],
    ['Port= beside a published port', `${run('-p 81:1')}; Port=80`, 'Port=80'],
    ['a container name', run('--name worker'), run('--name worker')],
    ['a container name beside a published port', run('--name worker -p 81:1'), run('--name worker -p 82:1')],
  ]

  it.each(causes)('by %s never share a machine', (_, one, other) => {
    expect(placed(machines('m1'), [unit('a', one), unit('z', other)])).toEqual({ a: 'm1', z: undefined })
    expect(isConflict(unit('a', one), unit('z', other))).toBe(true)
  })

  it.each<[string, string, string, Partial<PlacementFacts>]>([
    ['a budget against none', '', 'MaxUnavailable=1', {}],
    ['Sticky=yes against a budget', 'MaxUnavailable=1', 'Sticky=yes', {}],
    ['a stored home against a budget', 'MaxUnavailable=1', '', { homes: new Map([['z.service', 'm1']]) }],
  ])('are separated alike by the engine and the agent, and %s stays', (_, loser, winner, facts) => {
    for (const [cause, one, other] of causes) {
      const units = [unit('a', `${one}; ${loser}`, 'm1'), unit('z', `${other}; ${winner}`, 'm1')]
      expect(placed(machines('m1'), units, facts), cause).toEqual({ a: undefined, z: 'm1' })
      const { refused } = computeTargetUnits(stateOf([], units, facts), { id: 'm1', metadata: {} })
      expect(refused, cause).toMatchObject([{ unit: 'a.service' }])
    }
  })

  it.each([
    ['Port=', 'Port=80', undefined],
    ['the container that a oneshot replaces', `${oneshot}; ${run('--replace --name worker')}`, undefined],
    ['the container name of a service', run('--name worker'), 'm1'],
  ])('by %s stay apart while one is stopped, except for the container of a service', (_, lines, machine) =>
    expect(placed(machines('m1'), [loaded(unit('a', lines, 'm1')), unit('z', lines)])['z']).toBe(machine),
  )
})

it.each([
  'MachineMetadata=k=v; MachineMetadata=z=',
  'MachineMetadata=z=none; MachineMetadata=z=',
  'MachineLabel=k=v z=',
  'SecretOnly=k=v z=',
])('a unit that fits nowhere holds up none that differs only in the end of %s', (lines) => {
  const labels = { k: 'v', z: 'b' }
  const live = [{ id: 'm1', metadata: labels, apiMetadata: labels }]
  expect(placed(live, [unit('a', `${lines}a`), unit('b', `${lines}b`)])).toEqual({ a: undefined, b: 'm1' })
})

it.each(['MachineMetadata', 'MachineLabel', 'SecretOnly'])(
  'an agent runs a global unit only with all of %s=',
  (key) => {
    const state = stateOf([], [unit('edge', `Global=true; ${key}=k=v z=a`)])
    const runsWith = (labels: Machine['metadata']) =>
      computeTargetUnits(state, { id: 'm1', metadata: labels, apiMetadata: labels }).units.length
    expect([runsWith({ k: 'v', z: 'a' }), runsWith({ k: 'v' }), runsWith({ z: 'a' })]).toEqual([1, 0, 0])
  },
)

describe.each([
  ['web.socket', '[Socket]\nListenStream=80', 'web.service'],
  ['other.socket', '[Socket]\nService=web.service', 'web.service'],
  ['web.timer', '[Timer]\nOnCalendar=hourly', 'web.service'],
  ['other.timer', '[Timer]\nUnit=web.service', 'web.service'],
  ['web.path', '[Path]\nPathExists=/srv', 'web.service'],
  ['other.path', '[Path]\nUnit=web.service', 'web.service'],
  ['srv.automount', '[Automount]\nWhere=/srv', 'srv.mount'],
])('the trigger %s', (name, text, started) => {
  const written = (unitName: string, unitText: string, targetState: Unit['targetState'] = 'launched') => ({
    ...unitFromText(unitName, unitText, { targetState }),
    options: readOptionsOrEmpty(unitText),
  })
  const peersOf = (own: string, startedUnit: ReturnType<typeof written>) =>
    withTriggerAffinity([written(name, `${text}\n${own}`), startedUnit])[0]?.requirements.machineOf

  it.each(['loaded', 'launched'] as const)('follows the %s unit that it starts', (state) =>
    expect(peersOf('', written(started, '', state))).toEqual([started]),
  )

  it('follows no unit if either of the two is global', () => {
    const global = '[X-Fleet]\nGlobal=true\n'
    expect([peersOf(global, written(started, '')), peersOf('', written(started, global))]).toEqual([[], []])
  })
})

it.each<[string, Partial<PlacementFacts>, number]>([
  ['is free', {}, 1],
  ['has a stored home', { homes: new Map([['a.service', 'm1']]) }, 0],
  ['is a spare', { spares: ['a.service'] }, 0],
])('a rebalance moves a unit only if it may leave: it %s', (_, facts, count) => {
  const state = stateOf(machines('m1', 'm2'), [unit('a', '', 'm1'), unit('b', 'MachineID=m1', 'm1')], facts)
  expect(planRebalance(state, { maxMoves: 1 }).moves).toHaveLength(count)
})

describe('the home of a new sticky unit', () => {
  const user = (name: string, directories: string, lines = '') =>
    unit(name, `Sticky=yes; ${lines}; [Service]; StateDirectory=${directories}`)
  const copy = (name: string, machine: string, data = 'state:db') => ({ unit: name, machine, data })
  /** Each unit with a copy has its home there. */
  const homeOf = (heir: Unit, others: readonly Unit[], ...dataCopies: readonly DataCopy[]) => {
    const homes = new Map(dataCopies.map(({ unit: name, machine }) => [name, machine]))
    return withConstraints([heir, ...others], { homes, dataCopies })[0]?.constraints?.home?.machine
  }

  it.each(['db other', 'other db'])('is that of any data in StateDirectory=%s', (directories) =>
    expect(homeOf(user('new', directories), [], copy('old.service', 'm2'))).toBe('m2'),
  )

  it('is that of its data also while it is only loaded', () =>
    expect(homeOf(loaded(user('new', 'db')), [], copy('old.service', 'm2'))).toBe('m2'))

  it('is that of a part that was split off, not that of the directory around it', () => {
    const copies = [copy('a.service', 'm1'), copy('b.service', 'm2', 'state:db/wal')]
    expect(homeOf(user('new', 'db/wal'), [], ...copies)).toBe('m2')
  })

  it('is that of the same instance of a renamed template, and never that of another instance', () => {
    expect(homeOf(user('new@2', 'db'), [], copy('old@1.service', 'm1'), copy('old@2.service', 'm2'))).toBe('m2')
    expect(homeOf(user('db@2', 'db'), [user('db@1', 'db')], copy('db@1.service', 'm1'))).toBeUndefined()
  })

  it('prefers the copy of a companion, then of an unloaded unit, then of a destroyed one', () => {
    const others = [user('a', 'db'), { ...user('c', 'db'), targetState: 'inactive' as const }, user('d', 'db')]
    const copies = ['a', 'b', 'c', 'd'].map((name) => copy(`${name}.service`, name))
    const heir = user('new', 'db', 'MachineOf=d.service')
    expect(
      [4, 3, 2, 1].map((count) => homeOf(heir, others.slice(0, count - 1 || 1), ...copies.slice(0, count))),
    ).toEqual(['d', 'c', 'b', 'a'])
  })

  const id = '0123456789abcdef0123456789abcdef'
  it.each([
    ['MachineMetadata=zone=a', 'MachineMetadata=zone=a zone=b', id],
    ['MachineMetadata=zone=a zone=b', 'MachineMetadata=zone=a', id],
    ['MachineMetadata=zone=a', 'MachineMetadata=disk=ssd', id],
    [`MachineID=${id}`, 'MachineID=01234567', id],
    ['MachineID=01234567', `MachineID=${id}`, id],
    ['MachineMetadata=disk=ssd zone=a', 'MachineMetadata=disk=ssd zone=b', undefined],
    ['Conflicts=x.service old.service', '', undefined],
    [`MachineID=${id}`, 'MachineID=fedcba98', undefined],
  ])('with %s, beside a running user with %s, is %s', (lines, ofUser, machine) =>
    expect(homeOf(user('new', 'db', lines), [user('old', 'db', ofUser)], copy('old.service', id))).toBe(machine),
  )
})
