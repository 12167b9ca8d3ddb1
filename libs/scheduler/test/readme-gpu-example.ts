import { createPlanner, explain, findRemedies, remedyText, unitFromData } from '@cluster/scheduler'

const machines = [
  { id: 'small', metadata: {}, capacity: { gpu: 1 }, data: { cuda: 11, price: 1 } },
  { id: 'large', metadata: {}, capacity: { gpu: 4 }, data: { cuda: 12, price: 3 } },
  { id: 'plain', metadata: {}, data: { cuda: 0, price: 0 } },
]
const units = [12, 11, 11, 12].map((cuda, n) => unitFromData(`job-${n + 1}`, { needs: { gpu: 1 }, data: { cuda } }))
const planner = createPlanner(
  { machines, units },
  {
    filters: [{ name: 'cuda', passes: ({ unit, machine }) => machine.data.cuda >= unit.data.cuda }],
    scores: [{ name: 'cheap', score: ({ machine }) => -machine.data.price }],
  },
)
for (const { unit, machine } of planner.firstPlan.tasks) console.log(unit, 'on', machine)
console.log('without large:', ...planner.attempt([{ kind: 'remove-machine', machine: 'large' }]).newlyUnplaced)
planner.apply({ kind: 'put-unit', unit: unitFromData('job-17', { needs: { gpu: 2 }, data: { cuda: 12 } }) })
console.log(explain(planner, 'job-17').lines.join('\n'))
for (const remedy of findRemedies(planner, 'job-17')) console.log('remedy:', remedyText(remedy))
