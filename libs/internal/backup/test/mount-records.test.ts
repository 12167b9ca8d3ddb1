/** A writable relative mount, seeded by the real script, through backups and restores. */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { rmSync } from 'node:fs'
import { createWorld, type Machine } from '@cluster/testing/support/backup-world'
import { type LocalFile, renderSeedScript } from '@cluster/unit-file/internal'
import { assert, expect, it } from 'vitest'

const place = '/var/lib/fleet/files/shop'
const site = `${place}/site`
const recorded = '/run/fleet-data/records/shop'
const first = { index: '1', gone: '1', install: '1', conf: '1' }
const second = { index: '2', added: '2', install: '1', conf: '1' }

/** Runs the script of a unit's start, and returns its warnings. */
function start(machine: Machine, files: Readonly<Record<string, string>>, mount = 'site'): readonly string[] {
  const found = new Map<string, LocalFile>([[mount, { kind: 'folder' }]])
  for (const [name, text] of Object.entries(files))
    found.set(mount === '.' ? name : `${mount}/${name}`, { kind: 'file', bytes: Buffer.from(text) })
  const input = renderSeedScript(machine.path(place), found)
  return execFileSync('/bin/sh', ['-e'], { input, encoding: 'utf8' }).match(/^warning: .*/gm) ?? []
}

/** A backup of `first`, in which the container has deleted one file and changed another. */
async function backedUp(mount = 'site') {
  const path = mount === '.' ? place : `${place}/${mount}`
  const world = createWorld({ places: [{ place: { kind: 'path', path }, excludes: [] }] })
  const home = world.machine('node1')
  start(home, first, mount)
  rmSync(home.path(`${path}/install`))
  home.write({ [`${path}/conf`]: 'theirs' })
  await home.backup()
  const [snapshot] = world.repository.snapshots
  assert(snapshot)
  return { path, snapshot, home, other: world.machine('node2') }
}

it.each(['site', '.'])(
  'a restore of %s gets the current files, and keeps the changes of the container',
  async (mount) => {
    const { path, home, other } = await backedUp(mount)
    start(home, second, mount)
    for (const machine of [home, other]) {
      expect((await machine.restore()).failure).toBeUndefined()
      expect([start(machine, second, mount), machine.read(path)]).toEqual([
        [],
        { index: '2', added: '2', conf: 'theirs' },
      ])
    }
  },
)

it('a move leaves the directory as it was', async () => {
  const { home, other } = await backedUp()
  await other.restore()
  expect([start(other, first), other.read(site)]).toEqual([[], home.read(site)])
})

it('a snapshot without records gets the current files, and a warning for each unknown version', async () => {
  const { home, snapshot } = await backedUp()
  for (const path of [...snapshot.nodes.keys()]) if (path.startsWith(recorded)) snapshot.nodes.delete(path)
  start(home, second)
  await home.restore()
  expect(start(home, second)).toEqual([expect.stringContaining('conf was changed')])
  expect(home.read(site)).toMatchObject({ ...second, conf: 'theirs' })
})

it('a restore takes no record from outside its mount, and keeps those of other mounts', async () => {
  const { home, snapshot } = await backedUp()
  start(home, { rows: '1' }, 'db')
  const before = home.read(`${place}.state`)
  const forge = (named: string, path: string) =>
    snapshot.nodes.set(`${recorded}/${hash('sha1', named)}.record`, {
      type: 'file',
      content: `${'0'.repeat(64)} 644 0:0\n./${path}`,
    })
  forge('db/rows', 'db/rows')
  forge('db', 'site/other')
  forge('site/../db/rows', 'site/../db/rows')
  snapshot.nodes.set(`${recorded}/${hash('sha1', 'site/link')}.record`, { type: 'symlink', content: '/etc/passwd' })
  expect((await home.restore()).failure).toBeUndefined()
  const records = (files: Record<string, string>) => Object.entries(files).filter(([name]) => name.endsWith('.record'))
  expect(records(home.read(`${place}.state`)).sort()).toEqual(records(before).sort())
})
