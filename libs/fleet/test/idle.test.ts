/** What machines hear of each other while nothing changes, and how one notices that it hears nothing any more. */
import type { Kv } from '@cluster/kv'
import { machineIdAt, sleepServiceText, startCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'

const prefix = '/_coreos.com/fleet'

it("in an idle cluster only the leader's lease causes watch events", async () => {
  await using cluster = await startCluster({ size: 3 })
  await cluster.put('a.service', sleepServiceText())
  await cluster.clock.advance(5000)
  const { revision } = await cluster.store.range(prefix)
  const stop = new AbortController()
  const heard = new Set<string>()
  const listening = (async () => {
    for await (const events of cluster.store.watch(prefix, revision, stop.signal)) {
      for (const { key } of events) heard.add(key.slice(prefix.length))
    }
  })()
  await cluster.clock.advance(300_000)
  stop.abort()
  await listening
  expect([...heard]).toEqual(['/lease/engine-leader'])
  expect(cluster.runsOn('a.service')).toHaveLength(1)
})

it('a machine whose watch has stalled resyncs within twelve seconds', async () => {
  await using cluster = await startCluster({ size: 2 })
  const machine = cluster.machine(1)
  await machine.kill()
  const watch: Kv['watch'] = machine.kv.watch.bind(machine.kv)
  let isDeaf = false
  Object.assign(machine.kv, {
    watch: async function* (...given: Parameters<Kv['watch']>) {
      for await (const events of watch(...given)) if (!isDeaf) yield events
    },
  })
  await machine.start()
  await cluster.clock.advance(5000)
  isDeaf = true
  await cluster.put('a.service', sleepServiceText(`MachineID=${machineIdAt(1)}`))
  await cluster.clock.advance(12_000)
  expect(cluster.runsOn('a.service')).toEqual([1])
})
