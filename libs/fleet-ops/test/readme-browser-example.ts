import { connectFleetOps } from '@cluster/fleet-ops/browser'

const ops = await connectFleetOps({ endpoint: '/cluster' })
console.log(`${(await ops.listMachines()).length} machines`)
