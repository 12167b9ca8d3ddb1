import { findWorstMachineLoss, unitFromData, whatIf } from '@cluster/scheduler'

const machines = ['a1', 'a2', 'b1'].map((id) => ({ id, metadata: { zone: id.charAt(0) }, capacity: { cpu: 400 } }))
const units = [1, 2, 3, 4].map((number) => unitFromData(`web@${number}`, { needs: { cpu: 200 }, spread: 'zone' }))
const state = { machines, units }

const { moves, newlyUnplaced } = whatIf(state, [{ kind: 'remove-machine', machine: 'b1' }])
for (const { unit, from, to } of moves) console.log(`${unit}: ${from} -> ${to}`)
console.log(newlyUnplaced.length, 'would wait')

console.log('machines that are needed:', findWorstMachineLoss(state, { count: 1 }).failing)
const { failing, total, worst } = findWorstMachineLoss(state, { per: 'zone' })
console.log(`${failing} of ${total} zones are needed`)
if (worst) console.log(`without ${worst.machines.join()} these wait: ${worst.outcome.newlyUnplaced.join()}`)
