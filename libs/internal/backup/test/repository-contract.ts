/** What `fleet-data` relies on in a `Repository`. The fake passes it in `npm test`, and restic in the suite `restic`. */
import { chmodSync, linkSync, lstatSync, mkdirSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { createWorld, type Machine } from '@cluster/testing/support/backup-world'
import { assert, expect, it } from 'vitest'
import type { Repository, RepositoryCall, SaveRequest } from '../src/ports.ts'
import { openDirectory, openPlace } from '../src/safe-path.ts'
import { literalPattern } from '../src/snapshots.ts'

/** A repository that does not exist yet. */
export type Subject = {
  readonly repository: Repository
  readonly call: RepositoryCall
  /** The call of a machine with another password. */
  readonly withWrongPassword: () => RepositoryCall
}

const [place, file] = ['/run/fleet-data/state/db', '/run/fleet-data/path/a[1].ini']
const failure = (kind: string) => ({ failure: { kind } })

export function testRepositoryContract(subjectOn: (machine: Machine) => Subject): void {
  async function open() {
    const files = { '/db/base/1': 'rows', '/db/cache/big': 'film', '/db/.fleet-restore-1/a': '', '/a[1].ini': 'blue' }
    const machine = createWorld().machine('node1', { ...files, '/target/': '', '/outside/': '' })
    const subject = subjectOn(machine)
    const { repository, call } = subject
    await expect(repository.list(call)).rejects.toMatchObject(failure('no-repository'))
    await repository.create(call)
    async function save(more: Partial<SaveRequest> = {}) {
      using directory = openPlace(machine.path('/db'))
      using single = openPlace(machine.path('/a[1].ini'))
      const sources = [
        { from: directory.pinned, to: place },
        { from: single.pinned, to: file },
      ]
      const excludes = [`${literalPattern(place)}/cache`, `${place}/.fleet-restore-*`]
      const saved = await repository.save(call, { sources, excludes, tags: ['complete'], parent: undefined, ...more })
      assert(saved)
      return saved
    }
    return { ...subject, ...machine, save }
  }

  it('lists, measures and forgets the snapshots of one application, and needs the password', async () => {
    const { repository, call, withWrongPassword, save } = await open()
    await expect(repository.create(call)).rejects.toHaveProperty('failure')
    const first = await save({ sources: [{ to: '/run/fleet-data/absent/state/db' }], tags: ['partial', 'instance=1'] })
    const second = await save({ parent: first.id })
    expect(second).toEqual({ id: expect.stringMatching(/^[0-9a-f]{64}$/), bytes: 8 })
    expect(await repository.list(call)).toMatchObject([
      { id: first.id, hostname: 'shop', tags: ['partial', 'instance=1'], paths: ['/run/fleet-data/absent/state/db'] },
      { id: second.id, tags: ['complete'], paths: expect.arrayContaining([place, file]) },
    ])
    expect(await repository.list({ ...call, set: { application: 'wiki' } })).toEqual([])
    expect([...(await repository.measure(call, second.id, [place, file, `${place}2`])).values()]).toMatchObject([
      { bytes: 4, files: 1, entries: 3 },
      { bytes: 4, files: 1, entries: 1 },
      { bytes: 0, files: 0, entries: 0 },
    ])
    await repository.forget(call, [first.id], { prune: true, waitMs: 0 })
    expect(await repository.list(call)).toMatchObject([{ id: second.id }])
    await expect(repository.list(withWrongPassword())).rejects.toMatchObject(failure('wrong-password'))
  })

  it('restores one path with its modes, links and hard links, and without what was excluded', async () => {
    const { repository, call, save, path, read } = await open()
    chmodSync(path('/db/base'), 0o2750)
    linkSync(path('/db/base/1'), path('/db/twin'))
    symlinkSync(path('/outside'), path('/db/link'))
    const { id } = await save()
    using target = openDirectory(path('/target'))
    await repository.restore(call, id, place, target.pinned)
    const copy = path(`/target${place}`)
    expect(Object.keys(read('/target')).sort()).toEqual([`${place}/base/1`.slice(1), `${place}/twin`.slice(1)])
    expect([lstatSync(`${copy}/base`).mode & 0o7777, lstatSync(`${copy}/twin`).nlink]).toEqual([0o2750, 2])
    expect(readlinkSync(`${copy}/link`)).toBe(path('/outside'))
    await repository.restore(call, id, file, target.pinned)
    expect(read('/target')[file.slice(1)]).toBe('blue')
    await expect(repository.restore(call, 'f'.repeat(64), place, target.pinned)).rejects.toHaveProperty('failure')
  })

  it('writes nothing through a link in the target, such as an earlier entry of a forged snapshot', async () => {
    const { repository, call, save, path } = await open()
    const { id } = await save()
    mkdirSync(path('/target/run'))
    symlinkSync(path('/outside'), path('/target/run/fleet-data'))
    await repository.restore(call, id, place, path('/target')).catch(() => undefined)
    expect(readdirSync(path('/outside'))).toEqual([])
  })
}
