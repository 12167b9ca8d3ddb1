import { FleetApiError } from '@cluster/fleet-api'
import { createTestCluster } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { stageSecrets } from './secret-values.ts'

it('a secret is staged although the first request fails', async () => {
  await using cluster = await createTestCluster({ machines: 1 })
  const failures = [new FleetApiError('fleet-api/unreachable', 'fleetd does not answer')]
  const setSecrets = async () => {
    if (failures.length > 0) throw failures.pop()
    return Object({ secrets: [{ name: 'password', version: 1 }] })
  }
  const staging = stageSecrets({ fleet: { ...cluster.client, setSecrets }, clock: cluster.clock }, 'shop', {
    password: 'a',
  })
  expect(await cluster.wait(staging)).toEqual([{ name: 'password', version: 1 }])
})
