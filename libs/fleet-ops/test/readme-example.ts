import { consequencesOf, createSnapshot, fileLineText } from '@cluster/fleet-ops'
import { createPlanner, drainMachines } from '@cluster/scheduler'

// Units and machines as `GET /fleet/v1/units` and `/machines` list them.
const onSsd = [{ section: 'X-Fleet', name: 'MachineMetadata', value: 'disk=ssd' }]
const units = [
  { name: 'db.service', options: onSsd, targetState: 'launched', machineId: 'm1' },
  { name: 'web.service', options: [], targetState: 'launched', machineId: 'm1' },
]
const machines = ['ssd', 'hdd'].map((disk, index) => ({ id: `m${index + 1}`, metadata: { disk } }))

const snapshot = createSnapshot(units, machines)
const drain = { changes: drainMachines(['m1']), drained: ['m1'] }
const { moves, unplaced } = consequencesOf(createPlanner(snapshot.state), drain, snapshot)
for (const { unit, to } of moves) console.log(`${unit} moves to ${to}`)
for (const { unit, reasons } of unplaced)
  for (const { machineId, text, line } of reasons.flatMap((group) => group.reasons))
    console.log(`${unit} stays, as on ${machineId} ${text} (${line && fileLineText(line)})`)
