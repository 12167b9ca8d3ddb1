import { createPlanner, explain, unitFromData } from '@cluster/scheduler'

const machines = ['a1', 'a2', 'b1'].map((id) => ({ id, metadata: { rack: id.charAt(0) }, capacity: { cpu: 400 } }))
const units = [
  ...[1, 2, 3].map((number) => unitFromData(`db@${number}`, { needs: { cpu: 200 }, maxPer: { rack: 1 } })),
  ...[9, 10].map((number) => unitFromData(`build-${number}`, { needs: { cpu: 400 } })),
]
const planner = createPlanner({ machines, units })
for (const { unit, machine } of planner.firstPlan.tasks) console.log(unit, 'on', machine)
planner.apply({ kind: 'put-unit', unit: unitFromData('hotfix', { needs: { cpu: 400 }, priority: 10 }) })
console.log('waiting:', ...planner.unplaced())
console.log('next:', planner.apply({ kind: 'remove-unit', unit: 'build-9' }).tasks[0]?.unit)
console.log(explain(planner, 'db@3').lines[1])
