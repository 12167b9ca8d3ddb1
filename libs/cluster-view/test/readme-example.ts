import { openSession } from '@cluster/cluster-view'
import { createTestCluster } from '@cluster/testing'

await using cluster = await createTestCluster({ machines: 3 })
await using session = openSession({ fleet: cluster.client, clock: cluster.clock })

session.subscribe('navigation', undefined, (update) => {
  if ('value' in update) console.log(`machines: ${update.value.machines}, units: ${update.value.units}`)
})
await cluster.settle(2000)
await cluster.client.putUnit('web.service', { text: '[Service]\nExecStart=/usr/bin/web\n', targetState: 'launched' })
await cluster.settle(2000)
