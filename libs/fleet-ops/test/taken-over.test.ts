/** A unit whose text fleet 1.0 has stored with blanks around a value. Its stored hash is not that of its options. */
import { createHash } from 'node:crypto'
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { createTestCluster } from '@cluster/testing/internal'
import { expect, it, onTestFinished } from 'vitest'

const storedText = '[Service]\nExecStart=  /bin/web \n'

async function setUp() {
  const cluster = await createTestCluster({ machines: 1 })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const hash = createHash('sha1').update(storedText).digest()
  const put = (key: string, value: string) => cluster.wait(cluster.store.put(`/_coreos.com/fleet/${key}`, value))
  await put(`unit/${hash.toString('hex')}`, JSON.stringify({ Raw: storedText }))
  await put('job/web.service/target-state', 'launched')
  await put('job/web.service/object', JSON.stringify({ Name: 'web.service', UnitHash: [...hash] }))
  await cluster.clock.advance(10_000)
  return { cluster, fleet: createFleetOps(cluster.client, { clock: cluster.clock }) }
}

it('keeps its process when it is started with the same file', async () => {
  const { cluster, fleet } = await setUp()
  const invocation = async () => (await cluster.client.getState('web.service'))?.report?.invocation
  const before = await invocation()
  await cluster.wait(fleet.start('web', storedText))
  await cluster.clock.advance(10_000)
  expect([before, await invocation()]).toEqual([expect.any(String), before])
})

it('is not taken for its replacement, which cannot start', async () => {
  const { cluster } = await setUp()
  // The agent takes a second to publish a new state.
  const [before, untilMs] = [await cluster.client.listStates({}), cluster.clock.monotonicMs() + 1000]
  const listStates: typeof cluster.client.listStates = async (filter) =>
    cluster.clock.monotonicMs() < untilMs ? before : await cluster.client.listStates(filter)
  const fleet = createFleetOps({ ...cluster.client, listStates }, { clock: cluster.clock })
  await expect(cluster.wait(fleet.start('web', '[Service]\nExecStart=/nonexistent/web\n'))).rejects.toMatchObject({
    code: 'fleet-ops/start-failed',
  })
})
