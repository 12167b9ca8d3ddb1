import { mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { ensureDirectory, ensureDirectoryAsync } from './ensure-directory.ts'

let root = ''
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'make-folder-'))
})
afterEach(() => rmSync(root, { recursive: true }))

describe('ensureDirectory', () => {
  it('makes what is missing on the way, with one mode, and says whether it did', () => {
    expect(ensureDirectory(join(root, 'a/b/c'), 0o700)).toBe(true)
    expect(['a', 'a/b', 'a/b/c'].map((path) => statSync(join(root, path)).mode & 0o777)).toEqual([0o700, 0o700, 0o700])
    expect(ensureDirectory(join(root, 'a/b/c'))).toBe(false)
    expect(ensureDirectory(join(root, 'a/b/../x/'))).toBe(true)
    expect(ensureDirectory('/')).toBe(false)
  })

  it('takes a link to a folder for one', () => {
    symlinkSync(root, join(root, 'link'))
    expect(ensureDirectory(join(root, 'link'))).toBe(false)
    expect(ensureDirectory(join(root, 'link/below'))).toBe(true)
  })

  it.each(['/proc/none', '/proc/none/a/b', '/sys/none/a', '/dev/null/a'])(
    'refuses %s with the reason, and at once',
    (path) => expect(() => ensureDirectory(path)).toThrow(/^(ENOENT|EPERM|EACCES|EROFS|ENOTDIR): /),
  )

  it('refuses what stands in its way, by name', () => {
    writeFileSync(join(root, 'file'), '')
    symlinkSync(join(root, 'nowhere'), join(root, 'dangling'))
    expect(() => ensureDirectory(join(root, 'file'))).toThrow('EEXIST')
    expect(() => ensureDirectory(join(root, 'file/below'))).toThrow('ENOTDIR')
    expect(() => ensureDirectory(join(root, 'dangling'))).toThrow('EEXIST')
    expect(() => ensureDirectory(join(root, 'dangling/below'))).toThrow()
  })
})

it('ensureDirectoryAsync creates missing parents, accepts an existing directory, and reports errors', async () => {
  await Promise.all([1, 2].map(() => ensureDirectoryAsync(join(root, 'a/b'), 0o700)))
  expect(['a', 'a/b'].map((path) => statSync(join(root, path)).mode & 0o777)).toEqual([0o700, 0o700])
  await expect(ensureDirectoryAsync('/proc/none/a')).rejects.toThrow(/^E[A-Z]+: /)
  await expect(ensureDirectoryAsync('/dev/null')).rejects.toThrow('EEXIST')
})
