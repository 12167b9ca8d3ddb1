/** Single decisions of the reboot planner. Whole reboots run on the real engine in libs/internal/fleet/test. */
import { describe, expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import { planReboots, type RebootObservation } from './plan-reboots.ts'
import { type RebootRequest, type RebootSlot, rebootSlotStates, rebootSources } from './reboot.ts'
import { type ObservedStoreMember, storeObjection } from './store-health.ts'

type Cluster = ReturnType<typeof createFakeCluster>
type Facts = Partial<RebootObservation> & { readonly cluster?: Cluster; readonly wallMs?: number }

const request: RebootRequest = { source: 'operator', bootId: 'old', atMs: 0 }
const asks = (more: Partial<RebootRequest>): Facts => ({ requests: new Map([['m1', { ...request, ...more }]]) })
const bothAsk: Facts = { requests: new Map(['m1', 'm2'].map((id, atMs) => [id, { ...request, atMs }])) }
const forced = asks({ isForced: true })
const holds = (state: RebootSlot['state'], more: Partial<RebootSlot> = {}): Facts => ({
  stored: { slots: [{ machine: 'm1', state, bootId: 'old', requestedAtMs: 0, sinceMs: 0, ...more }] },
})
const member = (name: string, isHealthy = true, votes = true): ObservedStoreMember => ({
  name,
  machines: [name],
  votes,
  isHealthy,
})
const storeOfThree = (unhealthy?: string): Facts => ({
  storeMembers: () => ['m1', 'm2', 'm3'].map((name) => member(name, name !== unhealthy)),
})
const unreadableStore: Facts = { storeMembers: () => undefined }
const down: Facts = { registered: (id) => (id === 'm1' ? undefined : { bootId: 'old' }) }
const rebooted: Facts = { registered: () => ({ bootId: 'new' }) }
const refusing: Facts = { registered: () => ({ bootId: 'old', rebootRefusal: 'it is a container' }) }

/** By default m1 asks for a reboot, there are no units, and the store is outside the cluster. */
function plan({ cluster = createFakeCluster(), wallMs = 0, ...facts }: Facts) {
  const { observation, timers, state, units } = cluster
  return planReboots(
    { cluster: observation, timers: new Map(timers), nowMs: state.nowMs, wallMs, plannedSteps: new Map() },
    {
      requests: new Map([['m1', request]]),
      stored: undefined,
      leader: 'm3',
      slotsMax: 1,
      registered: () => ({ bootId: 'old' }),
      isOnlyMachine: () => false,
      isBrakeHeld: false,
      rollingApplication: undefined,
      storeMembers: () => [],
      unitsOn: (id) => [...units.keys()].filter((unit) => observation.run(unit, id) !== undefined),
      unitsFrom: () => [],
      ...facts,
    },
  )
}

const storedAfter = (facts: Facts) =>
  plan(facts).reduce((stored, write) => (write.kind === 'slots' ? write.after : stored), facts.stored)
const slotsAfter = (facts: Facts) =>
  (storedAfter(facts)?.slots ?? []).map(({ machine, state }) => `${machine} ${state}`)

/** One instance of `web@` on each of these machines, with MaxUnavailable=1 unless `lines` say otherwise. */
function clusterWith(machines: readonly string[], lines: readonly string[] = [], sick?: number): Cluster {
  const cluster = createFakeCluster()
  for (const [at, machine] of machines.entries())
    cluster.put(`web@${at + 1}`, group('web@', 'v1', 'MinReadySec=0', ...lines), { machine })
  if (sick !== undefined) cluster.sick.add(`web@${sick}.service`)
  cluster.pass(2)
  return cluster
}

describe('a machine that asks for a reboot', () => {
  it.each<[string, Facts]>([
    ['the store is healthy', storeOfThree()],
    ['only its own store member is unhealthy', storeOfThree('m1')],
    ['it is forced and the store members cannot be read', { ...forced, ...unreadableStore }],
    ['a FleetLock client reboots it instead of fleetd', { ...refusing, ...asks({ source: 'fleetlock' }) }],
    ['it has asked first', bothAsk],
  ])('gets a slot if %s', (_, facts) => expect(slotsAfter(facts)).toEqual(['m1 leaving']))

  it.each<[string, Facts, Partial<RebootRequest>?]>([
    ['it is down', down],
    ['its window is closed', {}, { windowOpensAtMs: 1000 }],
    ['the brake is on', { isBrakeHeld: true }],
    ['an application is rolling', { rollingApplication: 'shop' }],
    ['the store would lose its quorum', storeOfThree('m2')],
    ['another machine has the slot', { stored: holds('cleared', { machine: 'm2', requestedAtMs: 1 }).stored }],
  ])('gets no slot while %s, whoever asks, and also by force', (_, facts, more = {}) => {
    for (const source of rebootSources)
      for (const isForced of [undefined, true] as const) {
        const requests = new Map<string, RebootRequest>([['m1', { ...request, ...more, source, isForced }]])
        if (facts.stored !== undefined) requests.set('m2', { ...request, atMs: 1 })
        expect(slotsAfter({ ...facts, requests }), `${source}, forced: ${isForced}`).not.toContain('m1 leaving')
      }
  })

  it.each<[string, Facts]>([
    ['the store members cannot be read', unreadableStore],
    ['its fleetd cannot reboot it', refusing],
  ])('gets no slot while %s', (_, facts) => expect(slotsAfter(facts)).toEqual([]))

  it('loses its request if it has rebooted meanwhile', () =>
    expect(plan(rebooted)).toMatchObject([{ kind: 'delete-request', machine: 'm1' }]))

  it('gets a second slot only if there are two, and not beside another store member', () => {
    const facts = { ...bothAsk, ...holds('cleared') }
    expect(slotsAfter(facts)).toEqual(['m1 cleared'])
    expect(slotsAfter({ ...facts, slotsMax: 2 })).toEqual(['m1 cleared', 'm2 leaving'])
    expect(slotsAfter({ ...facts, slotsMax: 2, ...storeOfThree() })).toEqual(['m1 cleared'])
  })

  it('goes after one that has asked earlier', () =>
    expect(slotsAfter({ requests: new Map(bothAsk.requests).set('m1', { ...request, atMs: 2 }) })).toEqual([
      'm2 leaving',
    ]))

  it('waits three seconds for others if it is the leader, and goes after them', () => {
    const facts = { leader: 'm1', stored: storedAfter({ leader: 'm1' }) }
    expect(slotsAfter({ ...facts, wallMs: 2999 })).toEqual([])
    expect(slotsAfter({ ...facts, wallMs: 3000 })).toEqual(['m1 leaving'])
    expect(slotsAfter({ ...facts, wallMs: 3000, ...bothAsk })).toEqual(['m2 leaving'])
  })

  it('overtakes a blocked machine after two minutes if it is the leader', () => {
    const facts = { ...bothAsk, ...storeOfThree('m1'), leader: 'm1' }
    const stored = storedAfter(facts)
    expect(plan({ ...facts, stored, wallMs: 119_999 })).toEqual([])
    expect(slotsAfter({ ...facts, stored, wallMs: 120_000 })).toEqual(['m1 leaving'])
  })
})

describe('the budget of a group', () => {
  const sticky = ['Sticky=yes']

  it.each<[string, Parameters<typeof clusterWith>, Facts]>([
    ['one instance goes down', [['m1', 'm2'], sticky], {}],
    ['two instances can leave one at a time', [['m1', 'm1']], {}],
    ['the instance is down already', [['m1'], [...sticky, 'MaxUnavailable=0'], 1], {}],
    ['it is forced', [['m1', 'm2'], sticky, 2], forced],
    ['there is no other machine', [['m1', 'm1'], sticky], { isOnlyMachine: () => true }],
  ])('allows a reboot if %s', (_, units, facts) =>
    expect(slotsAfter({ cluster: clusterWith(...units), ...facts })).toEqual(['m1 leaving']),
  )

  it.each<[string, Parameters<typeof clusterWith>]>([
    ['two instances would go down', [['m1', 'm1'], sticky]],
    ['another instance is not ready', [['m1', 'm2'], [], 2]],
    ['it is zero, and no application can add a spare', [['m1'], ['MaxUnavailable=0', 'MaxSurge=1']]],
  ])('refuses a reboot if %s', (_, units) => expect(slotsAfter({ cluster: clusterWith(...units) })).toEqual([]))

  it('refuses a forced reboot while another instance is in a step', () => {
    const cluster = clusterWith(['m1', 'm2'], sticky)
    cluster.steps.set('web@.service', {
      steps: [{ kind: 'restart', unit: 'web@2.service', machine: 'm2', cause: { kind: 'restart' } }],
    })
    expect(slotsAfter({ cluster, ...forced })).toEqual([])
  })

  it.each<[string, Parameters<typeof clusterWith>]>([
    ['sticky', [['m1', 'm2'], sticky]],
    ['global', [['m1'], ['Global=true']]],
  ])('counts a %s instance on a cleared machine as down, also for a forced reboot', (_, units) => {
    const cluster = clusterWith(...units)
    const stored = storedAfter({ cluster, ...holds('leaving') })
    const requests = new Map(bothAsk.requests).set('m2', { ...request, isForced: true })
    expect(slotsAfter({ cluster, stored, requests, slotsMax: 2 })).toEqual(['m1 cleared'])
  })

  it('refuses a reboot that the budget of an earlier group allows', () => {
    const cluster = clusterWith(['m1'], sticky)
    cluster.put('db', group('db', 'v1', 'MaxUnavailable=0', ...sticky), { machine: 'm1' })
    cluster.pass(2)
    expect(slotsAfter({ cluster })).toEqual([])
  })

  it('of zero allows a reboot if an application can add a spare', () => {
    const cluster = clusterWith(['m1'], ['MaxUnavailable=0', 'MaxSurge=1'])
    cluster.owners.set('web@1.service', 'shop')
    expect(slotsAfter({ cluster })).toEqual(['m1 leaving'])
  })

  it('lets only one of two machines with a slot be cleared', () => {
    const facts = { ...bothAsk, cluster: clusterWith(['m1', 'm2'], sticky), slotsMax: 2 }
    const first = storedAfter({ ...facts, ...holds('leaving') })?.slots ?? []
    const second = holds('leaving', { machine: 'm2', requestedAtMs: 1 }).stored?.slots ?? []
    expect(slotsAfter({ ...facts, stored: { slots: [...first, ...second] } })).toEqual(['m1 cleared', 'm2 leaving'])
  })

  it('is checked again before the machine is cleared', () =>
    expect(slotsAfter({ cluster: clusterWith(['m1', 'm2'], sticky, 2), ...holds('leaving') })).toEqual(['m1 leaving']))
})

describe.each(rebootSources)('a reboot that %s asks for', (source) => {
  const sticky = ['Sticky=yes']

  function inRun(machine: string, ...lines: readonly string[]): Cluster {
    const cluster = clusterWith(['m1'], sticky)
    cluster.put('job', group('job', 'v1', '[Service]\nType=oneshot', ...lines), { machine })
    cluster.working.add('job.service')
    cluster.pass(2)
    return cluster
  }

  it.each<[string, () => Cluster]>([
    ['a job on the machine', () => inRun('m1', ...sticky)],
    ['a global job', () => inRun('m1', 'Global=true', 'MaxUnavailable=3')],
    ['a job elsewhere that needs a unit of the machine', () => inRun('m2', '[Unit]\nAfter=web@1.service')],
    ['the budget of sticky instances', () => clusterWith(['m1', 'm2'], sticky, 2)],
    ['the budget of a global unit', () => clusterWith(['m1'], ['Global=true', 'MaxUnavailable=0'])],
  ])('gets neither a slot nor a clearance against %s, unless it is forced', (_, createCluster) => {
    const cluster = createCluster()
    const states = (isForced?: true) =>
      [{}, holds('leaving')].map((held) => slotsAfter({ cluster, ...held, ...asks({ source, isForced }) }))
    expect(states()).toEqual([[], ['m1 leaving']])
    expect(states(true)).toEqual([['m1 leaving'], ['m1 cleared']])
  })

  it.each(rebootSlotStates)('keeps its slot for a year in the state %s while the machine is down', (state) => {
    const late = { ...asks({ source }), ...holds(state), ...down, wallMs: 365 * 86_400_000 }
    expect(slotsAfter({ ...late, stored: storedAfter(late) })).toEqual([`m1 ${state}`])
  })
})

describe('a machine whose units leave', () => {
  const leaving = holds('leaving')
  const hasMoved = { ...leaving, unitsFrom: () => ['web@1.service'] }

  it('is cleared when they are ready elsewhere', () =>
    expect(slotsAfter({ ...hasMoved, ...storeOfThree(), cluster: clusterWith(['m2']) })).toEqual(['m1 cleared']))

  it.each<[string, () => Facts]>([
    ['it is down', () => down],
    ['the brake is on', () => ({ isBrakeHeld: true })],
    ['another store member is unhealthy', () => storeOfThree('m2')],
    ['a unit has not moved yet', () => ({ cluster: clusterWith(['m1']) })],
    ['a unit has yet to stop', () => ({ cluster: clusterWith(['m2']), unitsOn: () => ['web@1.service'] })],
    ['a unit has yet to get ready elsewhere', () => ({ ...hasMoved, cluster: clusterWith(['m2'], [], 1) })],
  ])('is not cleared while %s', (_, facts) => expect(slotsAfter({ ...leaving, ...facts() })).toEqual(['m1 leaving']))

  it('is not cleared while a unit that has left reports nothing', () => {
    const cluster = clusterWith(['m2'])
    cluster.state.isSilent = true
    expect(slotsAfter({ ...hasMoved, cluster })).toEqual(['m1 leaving'])
  })

  it('is not cleared while another machine is missing', () => {
    const cluster = createFakeCluster()
    cluster.machines.set('m2', 'missing')
    expect(slotsAfter({ ...leaving, cluster })).toEqual(['m1 leaving'])
  })

  it('keeps its slot, and is not cleared, during the step of a move', () => {
    const cluster = clusterWith(['m3'])
    cluster.steps.set('web@.service', {
      steps: [{ kind: 'move', unit: 'web@1.service', machine: 'm1', cause: { kind: 'move' } }],
    })
    expect(slotsAfter({ ...leaving, ...bothAsk, cluster, wallMs: 300_000 })).toEqual(['m1 leaving'])
  })

  it('gives its slot back after five minutes without a move, if another machine can use it', () => {
    const stalled = { ...leaving, cluster: clusterWith(['m1']), wallMs: 300_000 }
    expect(slotsAfter(stalled)).toEqual(['m1 leaving'])
    for (const facts of [{ wallMs: 299_999 }, { isBrakeHeld: true }, storeOfThree('m3')])
      expect(slotsAfter({ ...stalled, ...bothAsk, ...facts })).toEqual(['m1 leaving'])
    const stored = storedAfter({ ...stalled, ...bothAsk })
    expect(slotsAfter({ ...stalled, ...bothAsk, stored })).toEqual(['m2 leaving'])
  })
})

describe('a slot', () => {
  it.each<[RebootSlot['state'], string, Facts]>([
    ['leaving', 'down', down],
    ['cleared', 'down', down],
    ['cleared', 'up', {}],
    ['settling', 'down', down],
  ])('does not expire in the state %s while its machine is %s', (state, _, facts) => {
    const late = { ...bothAsk, ...holds(state), ...facts, wallMs: 365 * 86_400_000 }
    expect(slotsAfter({ ...late, stored: storedAfter(late) })).toEqual([`m1 ${state}`])
  })

  it('is overdue after 30 minutes', () => {
    const isOverdue = (wallMs: number) => storedAfter({ ...holds('cleared'), wallMs })?.slots[0]?.isOverdue
    expect(isOverdue(1_799_999)).toBeUndefined()
    expect(isOverdue(1_800_000)).toBe(true)
  })

  it.each<[string, Facts]>([
    ['deleted', { requests: new Map() }],
    ['replaced', asks({ atMs: 1 })],
  ])('is freed when its request is %s', (_, facts) =>
    expect(storedAfter({ ...holds('cleared'), ...facts })).toBeUndefined(),
  )

  it('is not changed by the end of another slot', () => {
    const stored = storedAfter({ ...bothAsk, ...holds('cleared'), slotsMax: 2 })
    expect(slotsAfter({ stored, slotsMax: 2 })).toEqual(['m1 cleared'])
  })
})

describe('a machine with a new boot ID', () => {
  const settling = { ...holds('settling'), ...rebooted }

  it.each(['old', 'new'])('settles, with a request for the %s boot', (bootId) =>
    expect(slotsAfter({ ...holds('cleared'), ...rebooted, ...asks({ bootId }) })).toEqual(['m1 settling']),
  )

  it('loses its request before its slot', () =>
    expect(plan(settling)).toMatchObject([{ kind: 'delete-request' }, { kind: 'slots', after: undefined }]))

  it('keeps a request for another reboot', () =>
    expect(plan({ ...settling, ...asks({ bootId: 'new' }) })).toMatchObject([{ kind: 'slots', after: undefined }]))

  it('keeps its slot until its own store member is known to be healthy', () => {
    expect(slotsAfter({ ...settling, ...storeOfThree('m1') })).toEqual(['m1 settling'])
    expect(slotsAfter({ ...settling, ...unreadableStore })).toEqual(['m1 settling'])
    expect(slotsAfter({ ...settling, ...storeOfThree('m2') })).toEqual([])
  })

  it('keeps its slot until the units that were ready have passed in a new run', () => {
    const cluster = clusterWith(['m1', 'm1'], ['Sticky=yes', 'MaxUnavailable=2'], 2)
    const cleared = storedAfter({ cluster, ...holds('leaving') })
    const facts = { cluster, ...rebooted, stored: storedAfter({ cluster, ...rebooted, stored: cleared }) }
    expect(slotsAfter(facts)).toEqual(['m1 settling'])
    cluster.requests.set('web@1.service', { kind: 'restart' })
    cluster.pass(1)
    expect(slotsAfter(facts)).toEqual(['m1 settling'])
    cluster.pass(2)
    expect(slotsAfter(facts)).toEqual([])
  })
})

describe('beside an unhealthy store member, a reboot', () => {
  const four = [member('m1'), member('m2', false), member('m3'), member('m4')]
  const objection = (members: readonly ObservedStoreMember[], isForced: boolean) =>
    storeObjection(members, { machine: 'm1', holders: [], isForced })

  it('needs --force, even if a majority remains', () => {
    expect(objection([...four, member('m5')], false)).toMatchObject({ kind: 'store-member-unhealthy', member: 'm2' })
    expect(objection([...four, member('m5')], true)).toBeUndefined()
  })

  it('does not count a learner toward that majority', () =>
    expect(objection([...four, member('m5', true, false)], true)).toMatchObject({
      kind: 'store-member-unhealthy',
      member: 'm2',
    }))
})

describe.each(rebootSlotStates)('beside a slot in the state %s', (state) => {
  const facts = { ...bothAsk, ...holds(state), ...down }

  it('no machine gets the only slot', () => expect(slotsAfter(facts)).toEqual([`m1 ${state}`]))

  it.each([true, false])('no other store member gets a second slot, even by force, if they vote: %s', (votes) => {
    const storeMembers = () => ['m1', 'm2', 'm3', 'm4', 'm5'].map((name) => member(name, true, votes))
    const requests = new Map(bothAsk.requests).set('m2', { ...request, atMs: 1, isForced: true })
    expect(slotsAfter({ ...facts, requests, storeMembers, slotsMax: 2 })).toEqual([`m1 ${state}`])
  })
})

it.each([
  ['an agent beside an unhealthy voter', [member('a'), member('b'), member('c', false)]],
  ['a member beside an unhealthy learner', [member('m1'), member('a'), member('b'), member('c', false, false)]],
  ['a member beside an unhealthy one elsewhere', [member('m1'), member('a'), { ...member('c', false), machines: [] }]],
])('%s gets no slot', (_, members) => expect(slotsAfter({ storeMembers: () => members })).toEqual([]))

it.each([1, 2, 3])('a machine keeps its slot while instance %i of the three that were ready is not back', (late) => {
  const cluster = clusterWith(['m1', 'm1', 'm1'], ['Sticky=yes', 'MaxUnavailable=3'], late)
  const units = [1, 2, 3].map((number) => ({ unit: `web@${number}.service` }))
  const slotsWith = (awaited: typeof units) =>
    slotsAfter({ cluster, ...rebooted, ...holds('settling', { units: awaited }) })
  expect([slotsWith(units), slotsWith(units.toSpliced(late - 1, 1))]).toEqual([['m1 settling'], []])
})
