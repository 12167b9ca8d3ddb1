import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { writeFileAtomic } from './write-file-atomic.ts'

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
