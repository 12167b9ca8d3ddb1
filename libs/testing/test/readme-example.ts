import { simulateCluster } from '@cluster/testing'

const cluster = await simulateCluster({ machines: 3 })
await cluster.ops.apply('shop', { 'web.service': '[Service]\nExecStart=/usr/bin/web\n' })
console.log('runs on', cluster.runsOn('web.service').join())

await cluster.powerOff('m1')
await cluster.settle()
console.log('runs on', cluster.runsOn('web.service').join())
await cluster.close()
