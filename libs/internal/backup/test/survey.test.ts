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

it.each(['wrong-password', 'unreachable'] as const)(
  'a survey does not take a repository that is %s for an empty one',
  async (kind) => {
    const { machine, repository } = createWorld()
    repository.exists = true
    repository.fault = kind
    expect((await machine('m1').task({ action: 'survey' })).failure?.kind).toBe(kind)
  },
)

it('a survey fails for a volume that the machine lacks, although another place has never had files', async () => {
  const volume = { kind: 'volume', name: 'uploads', engine: 'docker', client: 'docker' } as const
  const places = [{ kind: 'state', name: 'db' } as const, volume].map((place) => ({ place, excludes: [] }))
  const { machine } = createWorld({ places, mode: 'live' })
  const home = machine('m1', { '/var/lib/db/': '' })
  home.write({ [`${home.addVolume('uploads')}/photo`]: '1' })
  await home.backup()
  expect((await machine('m2').task({ action: 'survey' })).failure?.kind).toBe('has-snapshots')
})
