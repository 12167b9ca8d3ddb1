/** A killed process loses nothing from the page cache, so only the system calls show whether the real disk flushes. */
import fs from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { createNodeAsyncDisk, createNodeDisk } from './node-disk.ts'

let root = ''
beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'node-disk-')))
})
afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  fs.rmSync(root, { recursive: true })
})

/** Makes every fsync and fdatasync fail with the path of its descriptor. */
async function failFlushes(): Promise<void> {
  const fail = (descriptor: number): void => {
    throw new Error(`EIO ${fs.readlinkSync(`/proc/self/fd/${descriptor}`)}`)
  }
  const handle = await open(root)
  await handle.close()
  const prototype: FileHandle = Object.getPrototypeOf(handle)
  async function failHandle(this: FileHandle): Promise<void> {
    fail(this.fd)
  }
  vi.spyOn(prototype, 'sync').mockImplementation(failHandle)
  vi.spyOn(prototype, 'datasync').mockImplementation(failHandle)
  vi.spyOn(fs, 'fsyncSync').mockImplementation(fail)
  vi.spyOn(fs, 'fdatasyncSync').mockImplementation(fail)
  syncBuiltinESMExports()
}

describe.each([
  { name: 'the log', disk: createNodeDisk() },
  { name: 'snapshots', disk: createNodeAsyncDisk() },
])('the disk of $name', ({ disk }) => {
  it('asks the kernel to flush a file, and reports its error', async () => {
    const file = await disk.open(join(root, 'file'), 'create')
    await failFlushes()
    await expect(async () => file.sync()).rejects.toThrow(new Error(`EIO ${root}/file`))
    await file.close()
  })

  it('asks the kernel to flush a directory, and reports its error', async () => {
    await failFlushes()
    await expect(async () => disk.syncDirectory(root)).rejects.toThrow(new Error(`EIO ${root}`))
  })

  it('creates private files and directories', async () => {
    await disk.mkdir(join(root, 'directory'))
    await (await disk.open(join(root, 'file'), 'create')).close()
    expect(await disk.stat(join(root, 'directory'))).toMatchObject({ mode: 0o700 })
    expect(await disk.stat(join(root, 'file'))).toMatchObject({ mode: 0o600 })
  })

  it('neither creates over a file nor writes through a link', async () => {
    fs.writeFileSync(join(root, 'file'), '')
    fs.symlinkSync('file', join(root, 'link'))
    await expect(async () => disk.open(join(root, 'file'), 'create')).rejects.toThrow('EEXIST')
    await expect(async () => disk.open(join(root, 'link'), 'write')).rejects.toThrow('ELOOP')
  })
})

it('the blocks that are reserved for root are not free space', () => {
  const stats = { ...fs.statfsSync(root), bsize: 4096, bfree: 10, bavail: 2 }
  vi.spyOn(fs, 'statfsSync').mockReturnValue(stats)
  syncBuiltinESMExports()
  expect(createNodeDisk().freeBytes(root)).toBe(8192)
})
