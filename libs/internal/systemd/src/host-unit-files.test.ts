import { mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { findHostUnitFile, isImplicitSlice } from './host-unit-files.ts'

let root = ''
beforeEach(async () => {
  root = await realpath(await mkdtemp(join(tmpdir(), 'machine-names-test-')))
  for (const folder of ['etc', 'run', 'lib', 'ours']) await mkdir(join(root, folder))
})
afterEach(() => rm(root, { recursive: true }))

const file = (path: string): Promise<void> => writeFile(join(root, path), '[Unit]\n')
const link = (path: string, target: string): Promise<void> => symlink(target, join(root, path))
const ownerOf = async (name: string) => {
  const folders = ['etc', 'run', 'lib'].map((folder) => join(root, folder))
  const owner = await findHostUnitFile(name, { folders, ownPath: join(root, 'ours', name) })
  return owner && { ...owner, path: owner.path.slice(root.length) }
}

it('finds the file with the highest priority, and the template of an instance', async () => {
  await file('lib/a.service')
  await file('etc/a.service')
  await file('lib/t@.service')
  expect(await ownerOf('a.service')).toEqual({ path: '/etc/a.service', isMask: false })
  expect(await ownerOf('t@1.service')).toEqual({ path: '/lib/t@.service', isMask: false })
  expect(await ownerOf('b.service')).toBeUndefined()
})

it('ignores our own symlink and dangling symlinks', async () => {
  await file('ours/a.service')
  await link('run/a.service', join(root, 'ours/a.service'))
  await link('etc/a.service', '/nonexistent')
  expect(await ownerOf('a.service')).toBeUndefined()
  // A host file that our symlink shadows still counts.
  await file('lib/a.service')
  expect(await ownerOf('a.service')).toEqual({ path: '/lib/a.service', isMask: false })
})

it('detects aliases, including those of our own units, and masks', async () => {
  await file('lib/a.service')
  await link('lib/alias.service', 'a.service')
  await file('ours/b.service')
  await link('run/c.service', join(root, 'ours/b.service'))
  await link('etc/masked.service', '/dev/null')
  await writeFile(join(root, 'etc/empty.service'), '')
  expect(await ownerOf('alias.service')).toEqual({ path: '/lib/alias.service', isMask: false })
  expect(await ownerOf('c.service')).toEqual({ path: '/run/c.service', isMask: false })
  expect(await ownerOf('masked.service')).toEqual({ path: '/etc/masked.service', isMask: true })
  expect(await ownerOf('empty.service')).toEqual({ path: '/etc/empty.service', isMask: true })
})

it('an implicit slice is a free name, but the special slices of systemd are not', () => {
  const names = ['web.slice', 'web-blue.slice', '-.slice', 'system.slice', 'system-getty.slice', 'a.mount']
  expect(names.filter(isImplicitSlice)).toEqual(['web.slice', 'web-blue.slice'])
})
