import assert from 'node:assert/strict'
import { checkPlacement, createPlanner, explain, findRemedies, remedyText, unitFromData } from '@cluster/scheduler'

const machines = ['a', 'b', 'c'].flatMap((rack) =>
  [1, 2].map((number) => ({ id: `${rack}${number}`, metadata: { rack }, capacity: { disk: 500 } })),
)
// Names that are equal up to the @ form a group, and maxPer counts the instances of a group.
const units = [0, 1, 2, 3].flatMap((partition) =>
  [1, 2, 3].map((replica) =>
    unitFromData(`orders-${partition}@${replica}`, { needs: { disk: 100 }, maxPer: { rack: 1 } }),
  ),
)

const planner = createPlanner({ machines, units })
for (const { unit, machine } of planner.firstPlan.tasks) console.log(unit, 'on', machine)

planner.apply({ kind: 'remove-machine', machine: 'c1' })
assert.equal(planner.loadOf('c2'), 4)

// The other racks have disk space left, but each has a replica of every partition.
const { newlyUnplaced } = planner.apply({ kind: 'remove-machine', machine: 'c2' })
assert.equal(newlyUnplaced.length, 4)
assert.deepEqual(checkPlacement(planner.state()), [])

const [waiting = ''] = newlyUnplaced
console.log(explain(planner, waiting).lines.join('\n'))
for (const remedy of findRemedies(planner, waiting)) console.log('remedy:', remedyText(remedy))
