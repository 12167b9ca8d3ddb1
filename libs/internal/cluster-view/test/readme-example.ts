import { openSession } from '@cluster/cluster-view'
import { createTestCluster } from '@cluster/testing/internal'

const cluster = await createTestCluster({ machines: 3 })
await cluster.client.putUnit('web.service', { text: '[Service]\nExecStart=/usr/bin/web\n', targetState: 'launched' })
await cluster.settle()

const session = openSession({ fleet: cluster.client })
await new Promise((resolve) => {
  session.subscribe('navigation', undefined, (update) => {
    console.log('value' in update ? `machines: ${update.value.machines}, units: ${update.value.units}` : update.error)
    resolve(update)
  })
})
await session.close()
await cluster.close()
