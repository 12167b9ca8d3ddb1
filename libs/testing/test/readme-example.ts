import { createTestCluster } from '@cluster/testing'

const cluster = await createTestCluster({ machines: 3 })
const options = [{ section: 'Service', name: 'ExecStart', value: '/usr/bin/web' }]
await cluster.client.putUnit('web.service', { options, targetState: 'launched' })
await cluster.settle()
console.log('runs on', cluster.runsOn('web.service').join())

await cluster.powerOff(0)
await cluster.settle()
console.log('runs on', cluster.runsOn('web.service').join(), 'of', (await cluster.client.listMachines()).length)
await cluster.close()
