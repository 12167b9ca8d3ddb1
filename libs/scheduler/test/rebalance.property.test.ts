import {
  type ClusterState,
  planCluster,
  planRebalance,
  type RebalancePlan,
  type Unit,
  unitFromData,
} from '@cluster/scheduler'
import { unitFromStoredText } from '@cluster/scheduler/internal'
import { sampleSize } from '@cluster/testing/support/sample-size'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  brokenRules,
  costsOf,
  crowdedClusters,
  exactCosts,
  isMovable,
  moved,
  type State,
  shyFilter,
  stepsOf,
} from './rebalance-model.ts'

const plan = (state: State, maxMoves: number) => planRebalance(state, { maxMoves, isMovable, filters: [shyFilter] })

/** Makes the moves one by one, and checks every state on the way. */
function carryOut(start: State, { moves }: RebalancePlan): State {
  let state = start
  for (const { units, from, to } of stepsOf(moves)) {
    const leaving = state.units.filter((unit) => units.includes(unit.name) && unit.machine === from && isMovable(unit))
    expect(leaving).toHaveLength(units.length)
    expect(start.machines.find(({ id }) => id === to)?.isCordoned).toBe(false)
    state = moved(state, units, to)
    expect(brokenRules(state)).toEqual([])
    expect(planCluster(state, { filters: [shyFilter] }).tasks).toEqual([])
  }
  return state
}

describe('a rebalance of a random cluster', () => {
  it('breaks no rule at any time, keeps its limit, and says exactly when a second run finds something', async () => {
    const property = fc.property(crowdedClusters(10), fc.nat(5), (state, maxMoves) => {
      const first = plan(state, maxMoves)
      expect(first.moves.length).toBeLessThanOrEqual(maxMoves)
      const after = carryOut(state, first)
      const second = plan(after, maxMoves)
      expect(second.loads.map(({ before }) => before)).toEqual(first.loads.map((load) => load.after))
      if (first.isLimited) expect(plan(after, 10).moves).not.toEqual([])
      else expect(second.moves).toEqual([])
    })
    await fc.assert(property, { numRuns: sampleSize(600) })
  })

  it('finds nothing on a second run if the first had moves enough', async () => {
    const property = fc.property(crowdedClusters(7), (state) => {
      const first = plan(state, Number.POSITIVE_INFINITY)
      const second = plan(carryOut(state, first), Number.POSITIVE_INFINITY)
      expect([first.isLimited, second.moves]).toEqual([false, []])
    })
    await fc.assert(property, { numRuns: sampleSize(400) })
  })

  it('has the spread of an exact search, and its load within 5 %', async () => {
    const property = fc.property(crowdedClusters(8), fc.integer({ min: 1, max: 5 }), (state, maxMoves) => {
      const [byZone, byMachine, load] = costsOf(carryOut(state, plan(state, maxMoves)))
      const exact = exactCosts(state, maxMoves)
      expect(byZone - exact[0] || byMachine - exact[1] || load - exact[2] * 1.05).toBeLessThanOrEqual(0)
    })
    await fc.assert(property, { numRuns: sampleSize(300) })
  })
})

describe('planRebalance', () => {
  const machine = (id: string, memory = 100) => ({ id, metadata: {}, capacity: { memory } })
  const job = (name: string, on: string, memory = 0): Unit => unitFromData(name, { needs: { memory } }, { machine: on })
  const jobs = (count: number, on: string, memory = 0) =>
    Array.from({ length: count }, (_, index) => job(`${on}-${index}`, on, memory))
  const pair = (...units: Unit[]): ClusterState => ({ machines: [machine('a'), machine('b')], units })
  const movesOf = (state: ClusterState, maxMoves = 5) =>
    planRebalance(state, { maxMoves }).moves.map(({ unit, to }) => `${unit} ${to}`)

  it('turns 5, 5 and 0 into 3, 4 and 3, and says if it was cut short', () => {
    const state = { machines: ['a', 'b', 'c'].map((id) => machine(id)), units: [...jobs(5, 'a'), ...jobs(5, 'b')] }
    const { moves, loads, isLimited } = planRebalance(state, { maxMoves: 5 })
    expect([moves.length, loads.map(({ after }) => after.units), isLimited]).toEqual([3, [3, 4, 3], false])
    expect(planRebalance(state, { maxMoves: 2 }).isLimited).toBe(true)
  })

  it('swaps two units if no single move helps, and makes room first', () => {
    const state = pair(job('large', 'a', 45), job('x', 'a', 50), job('small', 'b', 30), job('y', 'b', 25))
    expect(planRebalance(state, { maxMoves: 1 })).toMatchObject({ moves: [], isLimited: true })
    expect(movesOf(state)).toEqual(['large b', 'y a'])
  })

  it('swaps by way of a third machine, unless each unit may move only once', () => {
    const lone = (name: string, on: string, memory: number) =>
      unitFromData(name, { needs: { memory }, conflicts: ['*'] }, { machine: on })
    const state = {
      machines: [machine('a', 10), machine('b', 100), machine('c', 9)],
      units: [lone('large', 'a', 10), lone('small', 'b', 1)],
    }
    expect(movesOf(state)).toEqual(['small c', 'large b', 'small a'])
    expect(planRebalance(state, { maxMoves: 5, movesOnce: true })).toMatchObject({
      moves: { length: 2 },
      isLimited: true,
    })
  })

  it('ends an overcommitment, even if the shares get less even', () => {
    const units = [job('large', 'a', 50), ...jobs(3, 'b', 10)]
    expect(movesOf({ machines: [machine('a', 40), machine('b', 80)], units }, 1)).toEqual(['large b'])
  })

  it('takes a unit off a machine that has lost its GPU', () => {
    const machines = [machine('a'), { ...machine('b'), capacity: { gpu: 1 } }]
    const units = [unitFromData('job', { needs: { gpu: 1 } }, { machine: 'a' })]
    expect(movesOf({ machines, units })).toEqual(['job b'])
  })

  it('restarts no units for a tiny gain', () => {
    expect(movesOf(pair(job('p', 'a', 30.1), job('q', 'a', 30.1), job('r', 'b', 30), job('s', 'b', 30)))).toEqual([])
  })

  it('fills machines of different sizes to the same share', () => {
    const state = { machines: [machine('a', 100), machine('b', 400)], units: jobs(10, 'a', 10) }
    expect(planRebalance(state, { maxMoves: 10 }).loads.map(({ after }) => after.allocated['memory'])).toEqual([20, 80])
  })

  it.each([
    ['[X-Fleet]\nSticky=yes', 0],
    ['StateDirectory=db', 0],
    ['StateDirectory=db\n[X-Fleet]\nSticky=no', 1],
  ])('moves of two units with %j: %i', (lines, count) => {
    const text = `[Service]\nExecStart=/bin/true\n${lines}\n`
    const units = ['p.service', 'q.service'].map((name) => unitFromStoredText(name, text, { machine: 'a' }))
    expect(movesOf(pair(...units))).toHaveLength(count)
  })

  it.each<[string, string | undefined]>([
    ['is sticky', '[X-Fleet]\nSticky=yes'],
    ['has data', 'StateDirectory=db'],
    ['has MachineID=', '[X-Fleet]\nMachineID=a'],
    ['is kept by isMovable', undefined],
  ])('moves none of a chain of companions if any one of them %s', (_, line) => {
    const names = ['p.service', 'q.service', 'r.service']
    const crowd = jobs(9, 'a')
    const movedWith = (kept: string | undefined, chain: readonly string[]): number => {
      const units = chain.map((name, index) => {
        const peer = index === 0 ? '' : `[X-Fleet]\nMachineOf=${chain[index - 1]}`
        const text = `[Service]\nExecStart=/bin/true\n${name === kept ? (line ?? '') : ''}\n${peer}\n`
        return unitFromStoredText(name, text, { machine: 'a' })
      })
      const isMovable = ({ name }: Unit) => names.includes(name) && (line !== undefined || name !== kept)
      return planRebalance(pair(...units, ...crowd), { maxMoves: 5, isMovable }).moves.length
    }
    for (const chain of [names, names.toReversed()])
      expect([undefined, ...names].map((kept) => movedWith(kept, chain))).toEqual([3, 0, 0, 0])
  })

  it('moves no unit to a machine with a lower score', () => {
    const state = { machines: ['a', 'b', 'c'].map((id) => machine(id)), units: jobs(6, 'a') }
    const scores = [{ name: 'not-b', score: ({ machine }: { machine: { id: string } }) => Number(machine.id !== 'b') }]
    expect(planRebalance(state, { maxMoves: 5, scores }).loads.map(({ after }) => after.units)).toEqual([3, 0, 3])
  })

  it.each<[object, string]>([
    [{}, 'scheduler/invalid-option'],
    [{ maxMoves: 1.5 }, 'scheduler/invalid-option'],
    [{ maxMoves: -1 }, 'scheduler/invalid-option'],
    [{ maxMoves: 1, moves: 1 }, 'scheduler/invalid-option'],
    [{ maxMoves: 1, isMovable: async () => false }, 'scheduler/invalid-option'],
    [{ maxMoves: 1, filters: [{ name: 'broken', passes: () => JSON.parse('') }] }, 'scheduler/rule-failed'],
  ])('refuses %j', (options, code) => {
    const call = () => planRebalance(pair(...jobs(2, 'a')), options as { maxMoves: number })
    expect(call).toThrow(expect.objectContaining({ code }))
  })
})
