import { applyTasks, checkPlacement, checkPlan, planCluster, planRebalance, unitFromData } from '@cluster/scheduler'

const units = [1, 2, 3, 4].map((number) => unitFromData(`web@${number}`))
const before = { machines: [{ id: 'm1' }], units }
const { tasks } = planCluster(before)
console.log('broken rules:', checkPlan(before, tasks).length)

const grown = { ...applyTasks(before, tasks), machines: [{ id: 'm1' }, { id: 'm2' }] }
for (const { unit, from, to } of planRebalance(grown, { maxMoves: 5 }).moves) console.log(`${unit}: ${from} -> ${to}`)

const misplaced = unitFromData('db', { metadata: { disk: 'ssd' } }, { machine: 'm1' })
for (const { unit, message } of checkPlacement({ ...grown, units: [misplaced] })) console.log(`${unit}: ${message}`)
