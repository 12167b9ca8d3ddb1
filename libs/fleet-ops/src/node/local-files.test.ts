import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { expandFileGlobs } from '../files/read-unit-files.ts'
import { classifyFileError } from './file-error.ts'
import { createFileReader, unitFileBytesMax } from './local-files.ts'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'fleetctl-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

const write = (path: string, text: string | Uint8Array = '[Service]\n'): void => writeFileSync(join(folder, path), text)

it('reads the text of a file, and follows a symlink', async () => {
  write('a.service', 'ä')
  symlinkSync('a.service', join(folder, 'b.service'))
  expect(await createFileReader(folder).read('a.service')).toEqual({ kind: 'text', text: 'ä' })
  expect(await createFileReader('/').read(join(folder, 'b.service'))).toEqual({ kind: 'text', text: 'ä' })
})

it('a missing path is absent, also if its parent is a file', async () => {
  write('a')
  for (const path of ['b', 'a/b', 'x'.repeat(1000)])
    expect(await createFileReader(folder).read(path)).toEqual({ kind: 'absent' })
})

it.each([
  ['a folder', () => mkdirSync(join(folder, 'a')), 'it is a folder'],
  ['not UTF-8', () => write('a', new Uint8Array([0xff])), 'it is not text in UTF-8'],
  ['a circle of links', () => symlinkSync('a', join(folder, 'a')), 'its symbolic links form a loop'],
  [
    'of 10 MB',
    () => {
      write('a')
      truncateSync(join(folder, 'a'), 10_000_000)
    },
    `it has 10000000 bytes, and a unit has at most ${unitFileBytesMax}`,
  ],
])('a file that is %s is reported as unreadable', async (_, make, why) => {
  make()
  expect(await createFileReader(folder).read('a')).toMatchObject({
    kind: 'unreadable',
    why,
    remedy: expect.any(String),
  })
})

it('a file without read permission is reported as unreadable', () => {
  const error = Object.assign(new Error('EACCES: permission denied, open'), { code: 'EACCES' })
  expect(classifyFileError(error)).toMatchObject({ kind: 'unreadable', why: 'permission denied' })
})

it.each([
  [['units/*'], ['units/a.service', 'units/b@.service', 'units/dev-disk\\x2done.mount']],
  [['units/dev-disk\\x2d*'], ['units/dev-disk\\x2done.mount']],
  [['units/{a,b@}.service'], ['units/a.service', 'units/b@.service']],
  [
    ['units/[ab]*.service', 'x'],
    ['units/a.service', 'units/b@.service', 'x'],
  ],
  [['none/*.service'], ['none/*.service']],
  [['units/b@(1).service'], ['units/b@(1).service']],
  [['!(a)*.service'], ['!(a)*.service']],
])('the pattern %j matches %j', async (args, expected) => {
  mkdirSync(join(folder, 'units'))
  for (const name of ['a.service', 'b@.service', 'dev-disk\\x2done.mount', 'README.md']) write(`units/${name}`)
  expect(await expandFileGlobs(args, createFileReader(folder))).toEqual(expected)
})

it('a pattern matches nothing below a path that is not a folder', async () => {
  write('t.target')
  expect(await createFileReader(folder).glob('t.target/*')).toEqual([])
})

it('finds the drop-ins of a unit, its template and its type in systemd order, and a masked one adds nothing', async () => {
  const texts = {
    'web@1.service.d/20.conf': 'own',
    'web@.service.d/10.conf': 'template',
    'web@.service.d/30.conf': 'hidden',
    'service.d/40.conf': 'type',
    'web@.service.d/notes.txt': 'none',
    'web@2.service.d/10.conf': 'other',
  }
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(join(folder, 'u', path, '..'), { recursive: true })
    write(`u/${path}`, text)
  }
  symlinkSync('/dev/null', join(folder, 'u/web@1.service.d/30.conf'))
  const found = await createFileReader(folder).dropIns('u/web@1.service')
  expect(found.map(({ path, isOwn, file }) => [path, isOwn, file.kind === 'text' && file.text])).toEqual([
    ['u/web@.service.d/10.conf', false, 'template'],
    ['u/web@1.service.d/20.conf', true, 'own'],
    ['u/web@1.service.d/30.conf', true, ''],
    ['u/service.d/40.conf', false, 'type'],
  ])
  expect(await createFileReader(folder).dropIns('none/web@1.service')).toEqual([])
})
