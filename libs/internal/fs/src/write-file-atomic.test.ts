import fs, {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { writeFileAtomic, writeFileAtomicSync } from './write-file-atomic.ts'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'replace-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

it('replaces the text, and leaves nothing beside it', async () => {
  const path = join(folder, 'a.env')
  await writeFileAtomic(path, 'one\n', { mode: 0o644 })
  await writeFileAtomic(path, 'two\n', { mode: 0o600 })
  expect([readFileSync(path, 'utf8'), lstatSync(path).mode & 0o777, readdirSync(folder)]).toEqual([
    'two\n',
    0o600,
    ['a.env'],
  ])
})

it('with `exclusive`, creates a file but never replaces one', async () => {
  const path = join(folder, 'a.key')
  await writeFileAtomic(path, 'first', { mode: 0o400, exclusive: true })
  await expect(writeFileAtomic(path, 'second', { mode: 0o400, exclusive: true })).rejects.toMatchObject({
    code: 'EEXIST',
  })
  expect([readFileSync(path, 'utf8'), readdirSync(folder)]).toEqual(['first', ['a.key']])
})

it('replaces a link, and leaves alone what it leads to', async () => {
  const [path, other] = [join(folder, 'a.env'), join(folder, 'other')]
  writeFileSync(other, 'theirs')
  symlinkSync(other, path)
  await writeFileAtomic(path, 'ours', { mode: 0o644 })
  expect([readFileSync(path, 'utf8'), readFileSync(other, 'utf8')]).toEqual(['ours', 'theirs'])
})

it('leaves nothing behind when it fails', async () => {
  mkdirSync(join(folder, 'place/inside'), { recursive: true })
  await expect(writeFileAtomic(join(folder, 'place'), 'x', { mode: 0o644 })).rejects.toThrow()
  expect(readdirSync(folder)).toEqual(['place'])
})

it.each([
  { name: 'writeFileAtomic', write: writeFileAtomic },
  { name: 'writeFileAtomicSync', write: writeFileAtomicSync },
])('$name with `fsync` keeps the old file unless the new one is flushed', async ({ write }) => {
  const path = join(folder, 'a.key')
  await write(path, 'old', { mode: 0o640 })
  const handle = await open(path)
  await handle.close()
  const prototype: FileHandle = Object.getPrototypeOf(handle)
  using _sync = vi.spyOn(prototype, 'sync').mockRejectedValue(new Error('EIO'))
  using _fsyncSync = vi.spyOn(fs, 'fsyncSync').mockImplementation(() => {
    throw new Error('EIO')
  })
  syncBuiltinESMExports()
  onTestFinished(syncBuiltinESMExports)
  await expect(async () => write(path, 'new', { mode: 0o600, fsync: true })).rejects.toThrow('EIO')
  expect(readFileSync(path, 'utf8')).toBe('old')
  expect(lstatSync(path).mode & 0o777).toBe(0o640)
  expect(readdirSync(folder)).toEqual(['a.key'])
})
