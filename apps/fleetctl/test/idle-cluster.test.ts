/** A cluster in which nothing changes sends the store nothing that it would have to log. */
import { expect, it } from 'vitest'
import { openBackupWorld, serviceText } from './backup-world.ts'
import { advance } from './world.ts'

const units = {
  'web@.service': serviceText('Restart=always', 'Replicas=3\nPort=auto\nHealthCheck=tcp\nStartAfter=db.service'),
  'everywhere.service': serviceText('Restart=always', 'Global=true\nSecret=restic.env'),
  'single.service': serviceText('Restart=always', 'AtMostOne=true'),
  'report.service': '[Service]\nType=oneshot\nExecStart=/bin/report\n',
  'report.timer': '[Timer]\nOnCalendar=yearly\nPersistent=true\n',
}

it('an idle cluster only refreshes TTLs for three hours, whatever it runs', async () => {
  const config = { agentTtlSeconds: 60, engineIntervalMs: 20_000 }
  const { world, cluster, succeed } = await openBackupWorld([
    { config },
    { config },
    { config: { ...config, isAgent: true } },
  ])
  for (const [name, text] of Object.entries(units)) world.files.set(`shop/${name}`, text)
  await succeed('apply --yes shop/')
  world.files.set('waiting.service', serviceText('Restart=always', 'MachineMetadata=disk=tape'))
  await succeed('start --no-block waiting.service')
  // The leader records after two seconds why that unit waits.
  await advance(world, 5000)

  // The leader writes once more, when the watched revision becomes good.
  await advance(world, 330_000)
  const writes = new Set<string>()
  for (const { kv } of cluster.machines) {
    const [put, remove, removeAll] = [kv.put.bind(kv), kv.delete.bind(kv), kv.deletePrefix.bind(kv)]
    const recording: Partial<typeof kv> = {
      async put(key, value, options) {
        // A store may also log a write that fails.
        const outcome = await put(key, value, options)
        if (!options?.isRefresh || !outcome.ok) writes.add(key)
        return outcome
      },
      delete: (key, options) => remove(key, options).finally(() => writes.add(key)),
      deletePrefix: (key, signal) => removeAll(key, signal).finally(() => writes.add(key)),
    }
    Object.assign(kv, recording)
  }
  const revision = cluster.store.revision()
  await advance(world, 3 * 3_600_000)
  expect([...writes]).toEqual([])
  expect(cluster.store.revision()).toBe(revision)
  expect(cluster.runsOn('everywhere.service')).toEqual([0, 1, 2])
  expect(cluster.runsOn('single.service')).toHaveLength(1)
})
