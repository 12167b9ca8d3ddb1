import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import { createTestCluster } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { openSession } from '../src/session.ts'

it('a paused session makes no request, also for a view that follows events, and refuses actions', async () => {
  await using cluster = await createTestCluster({ machines: 1 })
  const { clock } = cluster
  const paths: string[] = []
  const transport = createInProcessTransport((request) => {
    paths.push(request.path)
    return cluster.machine(0).fleet().api(request)
  })
  await using session = openSession({ fleet: createFleetClient('fleetd', transport, { clock }), clock })
  let onValue = (_json: string): void => undefined
  session.subscribe('events', { limit: 20 }, (update) => onValue(JSON.stringify(update)))
  const shows = (text: string) =>
    cluster.wait(
      new Promise<void>((resolve) => {
        onValue = (json) => json.includes(text) && resolve()
      }),
    )
  await shows('leader')

  session.setPaused(true)
  paths.length = 0
  await cluster.wait(
    cluster.client.putUnit('web.service', { text: '[Service]\nExecStart=/a\n', targetState: 'launched' }),
  )
  await clock.advance(30_000)
  expect(await session.act({ kind: 'uncordon', machines: [cluster.machine(0).id] })).toMatchObject({ kind: 'refused' })
  expect(paths).toEqual([])

  session.setPaused(false)
  await shows('web.service')
  expect(paths.filter((path) => path.endsWith('/watch'))).toHaveLength(1)
})
