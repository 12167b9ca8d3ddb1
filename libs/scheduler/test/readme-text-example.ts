import { explainUnplaced, findRemedies, planCluster, remedyText, unitFromText } from '@cluster/scheduler'

const text = `[Service]
ExecStart=/usr/bin/db
[X-Fleet]
Memory=1G
MaxPer=rack=1
`
const machines = ['a', 'b'].map((rack) => ({ id: `m-${rack}`, metadata: { rack }, capacity: { memory: 4 * 2 ** 30 } }))
const units = [1, 2, 3].map((number) => unitFromText(`db@${number}.service`, text))
const state = { machines, units }

const { placement, unplaced } = planCluster(state)
for (const [unit, machine] of placement) console.log(unit, 'on', machine)
for (const { lines } of explainUnplaced(state, [], { textOf: () => text })) console.log(lines.join('\n'))
for (const unit of unplaced) console.log('remedies:', findRemedies(state, unit).map(remedyText).join('; '))
