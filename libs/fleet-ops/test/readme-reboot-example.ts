import { readMachines, requestReboots, runOperation, waitForReboots } from '@cluster/fleet-ops'
import { createTestCluster } from '@cluster/testing'

const cluster = await createTestCluster({ machines: 3 })
const context = { fleet: cluster.client, clock: cluster.clock }

async function rebootAll() {
  const machines = [...(await readMachines(context)).values()]
  // Only a new boot ID proves a reboot.
  const bootIds = new Map(machines.map(({ id, bootId }) => [id, bootId]))
  await requestReboots(context, [...bootIds.keys()])
  const { rebooted, pending } = await runOperation(waitForReboots(context, bootIds))
  console.log(`${rebooted.length} rebooted, ${pending.length} pending`)
}

await cluster.wait(rebootAll())
await cluster.close()
