import { createWorld } from '@cluster/testing/support/backup-world'
import { expect, it } from 'vitest'

it('a survey fails once the newest snapshot has files of a place, whatever the machine has', async () => {
  const world = createWorld()
  const [filled, empty] = [
    world.machine('m1', { '/var/lib/db/rows': '1' }),
    world.machine('m2', { '/var/lib/db/base/': '' }),
  ]
  expect(await empty.task({ action: 'survey' })).toEqual({})
  await filled.backup()
  expect(await empty.task({ action: 'survey' })).toMatchObject({ failure: { kind: 'has-snapshots' } })
  expect((await filled.task({ action: 'survey' })).failure?.text).toContain('m1 has a copy that may be older')
})
