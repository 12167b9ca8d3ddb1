import { simulateCluster } from '@cluster/testing'
import { expect, test } from 'vitest'

test('a unit moves when its machine dies', { timeout: 60_000 }, async () => {
  await using cluster = await simulateCluster({ machines: 3 })
  await cluster.ops.start('web.service', '[Service]\nExecStart=/usr/bin/web\n')
  expect(cluster.runsOn('web.service')).toEqual(['m1'])

  await cluster.powerOff('m1')
  await cluster.settle()
  expect(cluster.runsOn('web.service')).toEqual(['m2'])
})
