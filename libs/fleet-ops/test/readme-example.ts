import { createFleetOps, FleetOpsError } from '@cluster/fleet-ops'
import { createTestCluster } from '@cluster/testing'

// With a real cluster: createFleetOps(connectFleet({ endpoint })), or createFetchFleetClient() in a web page.
const cluster = await createTestCluster({ machines: 3 })
const ops = createFleetOps(cluster.client, { clock: cluster.clock })

async function deploy(program = '') {
  try {
    const [state] = await ops.start('web.service', `[Service]\nExecStart=${program}\n`)
    console.log(`${program} is ${state?.subState}`)
  } catch (error) {
    if (!(error instanceof FleetOpsError)) throw error
    console.log(`${error.code}: ${error.reason?.text}`)
  }
}

// `wait` advances the virtual time of the test cluster.
await cluster.wait(deploy('/usr/bin/web'))
await cluster.wait(deploy('/nonexistent/web'))
await cluster.close()
