import {
  createPlanner,
  explainUnplaced,
  findRemedies,
  findWorstMachineLoss,
  machineLossChanges,
  remedyText,
  unitFromText,
} from '@cluster/scheduler'

const text = '[X-Fleet]\nMachineMetadata=disk=ssd\nConflicts=db@*.service\n'
const machines = ['ssd', 'ssd', 'hdd'].map((disk, index) => ({ id: `m${index + 1}`, metadata: { disk } }))
const units = ['db@1.service', 'db@2.service'].map((name) => unitFromText(name, text))
const planner = createPlanner({ machines, units })
planner.apply({ kind: 'put-unit', unit: unitFromText('db@3.service', text) })
for (const remedy of findRemedies(planner, 'db@3.service')) console.log('remedy:', remedyText(remedy))
const { failing, total, worst } = findWorstMachineLoss(planner, { kind: 'any', count: 1 })
console.log(`${failing} of ${total} machines are needed, ${worst?.machines.join()} most. Without it these wait:`)
for (const { lines } of explainUnplaced(planner, machineLossChanges(worst?.machines ?? []), { textOf: () => text }))
  console.log(lines.join('\n'))
