import { connectFleet } from '@cluster/fleet-api'

// Where a fleetd listens.
const fleet = connectFleet({ endpoint: process.env['FLEETD'] ?? 'http://127.0.0.1:49153' })
await fleet.putUnit('hello.service', {
  text: '[Service]\nExecStart=/bin/sleep infinity\n',
  targetState: 'launched',
})
for (const { name, targetState, machineId } of await fleet.listUnits()) {
  console.log(name, targetState, machineId ?? '-')
}
const why = await fleet.why('hello.service')
console.log(typeof why === 'string' ? why : why.lines.join('\n'))
await fleet.close()
