import {
  type ClusterState,
  checkPlacement,
  createPlanner,
  explain,
  findRemedies,
  type Machine,
  planCluster,
  planRebalance,
  remedyText,
  type Unit,
  type UnitRequirementsSpec,
  unitFromData,
  unitFromText,
  whatIf,
  withConstraints,
} from '@cluster/scheduler'
import { findOvercommitted } from '@cluster/scheduler/internal'
import { describe, expect, it } from 'vitest'
import { createRequirementsInterner } from '../src/indexes/shape.ts'

const runner = (id: string, slots = 1, metadata = {}): Machine => ({ id, metadata, capacity: { slots } })
const job = (name: string, priority = 0, spec: UnitRequirementsSpec = {}, machine?: string): Unit =>
  unitFromData(name, { needs: { slots: 1 }, priority, ...spec }, { machine })
const placesOf = (state: ClusterState) => Object.fromEntries(planCluster(state).placement)

describe('amounts', () => {
  const machines = ['a', 'b'].map((id) => ({ id, metadata: {}, capacity: { cpu: 400 } }))
  const units = Array.from({ length: 12 }, (_, index) => unitFromData(`build-${index}`, { needs: { cpu: 200 } }))
  const crowded = { machines, units: units.map((unit) => ({ ...unit, machine: 'a' })) }

  it('must all fit, cpu too', () => {
    expect(planCluster({ machines, units }).unplaced).toHaveLength(8)
    expect(findOvercommitted(crowded)).toMatchObject([{ machine: 'a', resource: 'cpu', allocated: 2400 }])
    expect(checkPlacement(crowded)[0]).toMatchObject({ rule: 'resource', other: 'cpu' })
  })

  it('need not fit if they only rank, and a planner keeps that in its state', () => {
    const rankOnly = ['cpu']
    expect(createPlanner({ machines, units, rankOnly }).state()).toMatchObject({ rankOnly })
    expect(planCluster({ machines, units, rankOnly }).unplaced).toEqual([])
    expect(findOvercommitted({ ...crowded, rankOnly })).toEqual([])
    expect(checkPlacement({ ...crowded, rankOnly })).toEqual([])
  })

  it('of any name rank machines by their share', () => {
    const sized = [1, 3].map((io) => ({ id: `m${io}`, metadata: {}, capacity: { io } }))
    const readers = units.slice(0, 8).map(({ name }) => unitFromData(name, { needs: { io: 1 } }))
    expect(createPlanner({ machines: sized, units: readers, rankOnly: ['io'] }).loadOf('m3')).toBe(6)
  })
})

describe('the queue', () => {
  const waiting = () =>
    createPlanner({
      machines: [runner('r')],
      units: [job('running', -5, {}, 'r'), job('build-9'), job('build-10'), job('urgent', 7)],
    })

  it('is ordered by priority, then as given, and preempts nothing', () => {
    const planner = waiting()
    expect(planner.firstPlan.tasks).toEqual([])
    expect(planner.unplaced()).toEqual(['urgent', 'build-9', 'build-10'])
    expect(planner.apply({ kind: 'remove-unit', unit: 'running' }).tasks).toMatchObject([{ unit: 'urgent' }])
  })

  it('keeps the position of a unit that is replaced or removed in a dry run, and puts a new one last', () => {
    const planner = waiting()
    planner.apply({ kind: 'put-unit', unit: job('build-1') })
    planner.apply({ kind: 'put-unit', unit: job('build-10') })
    planner.attempt([{ kind: 'remove-unit', unit: 'build-9' }])
    expect(planner.unplaced()).toEqual(['urgent', 'build-9', 'build-10', 'build-1'])
    expect(planCluster(planner.state()).unplaced).toEqual(planner.unplaced())
  })

  it('orders unit files by PlacementPriority=, then by name', () => {
    const units = [
      unitFromText('b.service', ''),
      unitFromText('a.service', ''),
      unitFromText('z.service', '[X-Fleet]\nPlacementPriority=1'),
    ]
    expect(planCluster({ machines: [], units }).unplaced).toEqual(['z.service', 'a.service', 'b.service'])
  })

  it('lets a small unit pass one that fits nowhere', () => {
    expect(
      placesOf({ machines: [runner('r')], units: [job('large', 9, { needs: { slots: 2 } }), job('small')] }),
    ).toEqual({ small: 'r' })
  })

  it('gets no place on a drained machine', () => {
    expect(placesOf({ machines: [{ ...runner('r'), isDrained: true }], units: [job('a')] })).toEqual({})
  })

  it('places a follower in its own turn', () => {
    const units = [job('lead', 9), job('low', 0, { machineOf: ['lead'] }), job('middle', 5)]
    expect(placesOf({ machines: [runner('r', 2)], units })).toEqual({ lead: 'r', middle: 'r' })
  })

  it('goes back to a higher priority as soon as a filter lets it pass', () => {
    const units = [job('first'), job('second'), job('social', 9)]
    const passes = ({ unit, others }: { unit: Unit; others: readonly Unit[] }) =>
      unit.name !== 'social' || others.length > 0
    const { unplaced } = planCluster({ machines: [runner('r', 2)], units }, { filters: [{ name: 'social', passes }] })
    expect(unplaced).toEqual(['second'])
  })

  it('gives the room that one move frees to a higher priority, before the next move', () => {
    const moving = (name: string, from: string, to: string): Unit => ({
      ...job(name, 0, {}, from),
      constraints: { move: { from, to } },
    })
    const machines = [runner('a', 1, { fast: 'yes' }), runner('b'), runner('c')]
    const units = [moving('x', 'a', 'c'), moving('y', 'b', 'a'), job('urgent', 9, { metadata: { fast: 'yes' } })]
    expect(placesOf({ machines, units })).toEqual({ x: 'c', y: 'b', urgent: 'a' })
  })

  it('keeps the room that a rebalance frees for a higher priority', () => {
    const size = (name: string, slots: number, machine: string) => job(name, 0, { needs: { slots } }, machine)
    const machines = [runner('large', 20), runner('small', 4), runner('pooled', 10, { pool: 'x' })]
    const units = [size('nine', 9, 'pooled'), size('four', 4, 'small')]
    const movesWith = (priority: number) => {
      const waiting = job('waiting', priority, { needs: { slots: 10 }, metadata: { pool: 'x' } })
      const state = { machines, units: [...units, waiting] }
      return planRebalance(state, { maxMoves: 2, movesOnce: true }).moves.filter(({ to }) => to === 'pooled')
    }
    expect(movesWith(0)).not.toEqual([])
    expect(movesWith(9)).toEqual([])
  })

  it('is part of explanations, remedies and what-if', () => {
    const planner = waiting()
    expect(explain(planner, 'urgent').queue).toBeUndefined()
    expect(explain(planner, 'build-10').summary.at(-1)).toBe(
      'priority 0: urgent and 1 more are ahead of it in the queue',
    )
    expect(findRemedies(planner, 'build-9').map(remedyText)).toContain('add 2 slots to r')
    expect(whatIf(planner.state(), [{ kind: 'put-machine', machine: runner('new') }]).noLongerUnplaced).toEqual([
      'urgent',
    ])
  })
})

describe('maxPer', () => {
  const machines = ['a1', 'a2', 'b1'].map((id) => runner(id, 9, { rack: id.charAt(0) }))
  const replica = (number: number, machine?: string) => job(`db@${number}`, 0, { maxPer: { rack: 1 } }, machine)

  it('keeps a unit waiting rather than put two in one rack, and says why and what would help', () => {
    const planner = createPlanner({
      machines: [...machines, runner('bare')],
      units: [1, 2, 3].map((each) => replica(each)),
    })
    expect(explain(planner, 'db@3').lines).toEqual([
      'db@3: waits, 0 of 4 machines can run it',
      'a1: at most 1 per rack is allowed, and rack=a has db@1',
      'a2: at most 1 per rack is allowed, and rack=a has db@1',
      'b1: at most 1 per rack is allowed, and rack=b has db@2',
      'bare: at most 1 per rack is allowed, and the machine has no rack in its metadata',
    ])
    expect(findRemedies(planner, 'db@3').map(remedyText)).toEqual([
      'relabel bare rack=new-rack',
      'one more machine with rack=new-rack and room for 1 slots',
    ])
  })

  it.each<{ differs: string; next: UnitRequirementsSpec; machine: string | undefined }>([
    { differs: 'nothing', next: {}, machine: undefined },
    { differs: 'its limit', next: { maxPer: { rack: 2 } }, machine: 'a2' },
    { differs: 'its key', next: { maxPer: { machine: 1 } }, machine: 'a2' },
    { differs: 'its group', next: { group: 'other' }, machine: 'a2' },
  ])('judges an instance that differs from the one before it in $differs by its own limits', ({ next, machine }) => {
    const units = [replica(1, 'a1'), replica(2), job('db@3', 0, { maxPer: { rack: 1 }, ...next })]
    expect(placesOf({ machines: machines.slice(0, 2), units })['db@3']).toBe(machine)
  })

  it('spreads an instance by its own first key, although the one before it has the same limits in another order', () => {
    const interner = createRequirementsInterner(false, [])
    const firstKeys = [
      { rack: 1, zone: 2 },
      { zone: 2, rack: 1 },
    ].map((maxPer) => interner.acquire(job('db@1', 0, { maxPer }), () => undefined, []).maxPer?.limits[0]?.key)
    expect(firstKeys).toEqual(['rack', 'zone'])
  })

  it('takes the end of a name for a suffix only if it is the type of a unit', () => {
    const units = ['db@10.0.0.1', 'db@10.0.0.2', 'db@1.timer'].map((name) => job(name, 0, { maxPer: { rack: 1 } }))
    expect(planCluster({ machines: machines.slice(0, 2), units }).unplaced).toEqual(['db@10.0.0.2'])
  })

  it('is read from a unit file, whose line an explanation cites', () => {
    const text = '[X-Fleet]\nMaxPer=rack=1\n'
    const units = [1, 2, 3].map((number) => unitFromText(`db@${number}.service`, text))
    expect(explain({ machines, units }, 'db@3.service', { textOf: () => text }).machines[0]?.line?.line).toBe(2)
  })

  it('leads a unit to a machine where its follower is within its limit', () => {
    const follower = job('db@2', 0, { maxPer: { rack: 1 }, machineOf: ['lead'] })
    const units = [replica(1, 'a1'), job('other', 0, {}, 'b1'), job('lead'), follower]
    expect(placesOf({ machines, units })).toMatchObject({ lead: 'b1', 'db@2': 'b1' })
  })

  it('evicts no unit for a changed label, but reports it, and a rebalance ends it', () => {
    const state = { machines, units: [replica(1, 'a1'), replica(2, 'a2'), job('x', 0, {}, 'b1')] }
    expect(planCluster(state).tasks).toEqual([])
    expect(checkPlacement(state).map(({ rule }) => rule)).toEqual(['max-per', 'max-per'])
    expect(explain(state, 'db@2').exceededLimits).toEqual([
      { key: 'rack', limit: 1, value: 'a', count: 1, unit: 'db@1' },
    ])
    expect(planRebalance(state, { maxMoves: 1 }).moves).toMatchObject([{ to: 'b1' }])
  })

  it('is not exceeded between two moves of a rebalance', () => {
    const shard = (number: number, slots: number, machine: string) =>
      job(`db@${number}`, 0, { needs: { slots }, maxPer: { rack: 1 } }, machine)
    const unequal = [runner('a1', 10, { rack: 'a' }), runner('b1', 100, { rack: 'b' })]
    expect(
      planRebalance({ machines: unequal, units: [shard(1, 9, 'a1'), shard(2, 1, 'b1')] }, { maxMoves: 5 }).moves,
    ).toEqual([])
  })

  describe('with an instance on an absent machine', () => {
    const stranded = job('db@1', 0, { maxPer: { rack: 1 }, machineId: 'a0' }, 'a0')
    const units = [stranded, replica(2), replica(3)]

    it('keeps its rack for it, if that is known', () => {
      const known = withConstraints(units, { homes: new Map(), metadataOf: () => ({ rack: 'a' }) })
      expect(placesOf({ machines, units: known })).toEqual({ 'db@1': 'a0', 'db@2': 'b1' })
    })

    it.each([2, 6])('lets one of %i that were above the limit there take another machine of that rack', (count) => {
      const lost = Array.from({ length: count }, (_, index) => replica(index, 'a0'))
      const known = withConstraints(lost, { homes: new Map(), metadataOf: () => ({ rack: 'a' }) })
      const { tasks } = planCluster({ machines: machines.slice(0, 2), units: known })
      expect(tasks.filter(({ kind }) => kind === 'schedule')).toMatchObject([{ unit: 'db@0', machine: 'a1' }])
    })

    it('otherwise waits until the loss is confirmed, and then unschedules it, so that its return breaks no limit', () => {
      expect(placesOf({ machines, units, unconfirmedMachines: ['a0'] })).toEqual({ 'db@1': 'a0' })
      expect(placesOf({ machines, units })).toEqual({ 'db@2': 'a1', 'db@3': 'b1' })
    })
  })
})

describe('bad input', () => {
  const invalid = expect.objectContaining({ code: 'scheduler/invalid-option' })

  it.each<[object, string]>([
    [{ cordoned: true }, 'isCordoned'],
    [{ isCordoned: 'true' }, 'isCordoned: true'],
    [{ capacty: {} }, 'did you mean “capacity”'],
    [{ metadata: { rack: 1 } }, "rack: '1'"],
    [{ id: undefined }, "id: 'm1'"],
  ])('a machine with %j is refused on every way in', (more, hint) => {
    const machine = { ...runner('r'), ...more }
    const state = { machines: [machine], units: [] }
    const planner = createPlanner({ machines: [], units: [] })
    const change = { kind: 'put-machine', machine } as const
    for (const call of [
      () => planCluster(state),
      () => explain(state, 'x'),
      () => checkPlacement(state),
      () => findOvercommitted(state),
      () => planRebalance(state, { maxMoves: 1 }),
      () => planner.apply(change),
      () => planner.attempt([change]),
    ])
      expect(call).toThrow(
        expect.objectContaining({ code: 'scheduler/invalid-option', hint: expect.stringContaining(hint) }),
      )
  })

  it.each<[string, object]>([
    ['a@1', { priority: 'high' }],
    ['a@1', { priority: Number.NaN }],
    ['a@1', { maxPer: 1 }],
    ['a@1', { maxPer: { rack: 0 } }],
    ['a@1', { maxPer: { rack: 1.5 } }],
    ['a@1', { maxPer: { rack: 1 }, global: true }],
    ['a@1', { group: 7 }],
    ['a', { maxPer: { rack: 1 } }],
  ])('%s with %j is refused', (name, spec) => expect(() => unitFromData(name, spec)).toThrow(invalid))

  it('a rankOnly that is no list is refused', () => {
    expect(() => planCluster({ machines: [], units: [], ...({ rankOnly: 'cpu' } as object) })).toThrow(invalid)
  })
})
