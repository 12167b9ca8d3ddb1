import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { inspectFile, refuseSharedDirectory, withCreatedParent } from './safe-path.ts'

let root = ''
beforeEach(() => {
  root = mkdtempSync(`${tmpdir()}/safe-path-`)
  for (const path of ['etc', 'srv', 'tmp', 'home', 'home/mia', 'home/mia/bin'])
    mkdirSync(`${root}/${path}`, { mode: 0o755 })
  // Stands for a directory of another user, which only root could make.
  chmodSync(`${root}/home/mia`, 0o777)
  chmodSync(`${root}/tmp`, 0o1777)
})
afterEach(() => rmSync(root, { recursive: true }))

const write = (path: string) => withCreatedParent(root, path, (file) => writeFileSync(file, 'text'))
const link = (path: string, target: string): void => symlinkSync(target, `${root}${path}`)

it('a write stays in the directory that was opened, even if a link takes its place', async () => {
  await withCreatedParent(root, '/home/mia/bin/a', (file) => {
    renameSync(`${root}/home/mia/bin`, `${root}/home/mia/old`)
    link('/home/mia/bin', `${root}/etc`)
    writeFileSync(file, 'text')
  })
  expect([readdirSync(`${root}/etc`), readdirSync(`${root}/home/mia/old`)]).toEqual([[], ['a']])
})

it.each([
  ["behind a link of root's", '/srv/way/new/a', { '/srv/way': '/home/mia/conf', '/home/mia/conf': '/etc' }],
  ["below a user's directory", '/home/mia/bin/conf/a', { '/home/mia/bin/conf': '../../../etc' }],
  ['in /tmp', '/tmp/conf/a', { '/tmp/conf': '/etc' }],
])('a link %s is not followed', async (_, path, links) => {
  for (const [from, to] of Object.entries(links)) link(from, to)
  await expect(write(path)).rejects.toThrow('is a link that another user controls')
  expect(readdirSync(`${root}/etc`)).toEqual([])
})

it.each(['775', '757', '1777'])('a directory of mode %s is trusted with neither links nor scripts', async (mode) => {
  chmodSync(`${root}/srv`, mode)
  link('/srv/conf', '/etc')
  await expect(write('/srv/conf/a')).rejects.toThrow('is a link that another user controls')
  expect(() => refuseSharedDirectory(root, '/srv')).toThrow('another user can change /srv')
})

it.skipIf(process.getuid?.() !== 0)("root's link in a directory of another user is refused (needs root)", async () => {
  lchownSync(`${root}/srv`, 1000, 1000)
  link('/srv/conf', '/etc')
  await expect(write('/srv/conf/a')).rejects.toThrow('is a link that another user controls')
})

it('links that only root can change are followed, but not in a loop', async () => {
  link('/lib', 'srv/../srv/lib')
  link('/srv/lib', '/etc')
  await write('/lib/new/a')
  expect(readdirSync(`${root}/etc/new`)).toEqual(['a'])
  link('/loop', '/loop')
  await expect(write('/loop/a')).rejects.toThrow('/loop is a loop of links')
})

it('neither a link nor a FIFO is read', async () => {
  await write('/etc/secret')
  link('/home/mia/link', `${root}/etc/secret`)
  execFileSync('mkfifo', [`${root}/home/mia/fifo`])
  for (const name of ['link', 'fifo'])
    expect(await inspectFile(root, `/home/mia/${name}`, 100)).not.toHaveProperty('bytes')
})
