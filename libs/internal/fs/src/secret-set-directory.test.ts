import * as fs from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createSecretSetDirectory } from './secret-set-directory.ts'

const hash = 'ab'.repeat(32)
const values = new Map([['key', Buffer.of(0, 255, 10)]])

function open(parent = '/dev/shm') {
  const top = fs.mkdtempSync(join(parent, '.secret-sets-'))
  onTestFinished(() => fs.rmSync(top, { recursive: true }))
  const root = join(top, 'secrets')
  return { top, root, sets: createSecretSetDirectory(root) }
}

it('keeps values that only a mount shows to other users, also where docker has made a directory', async () => {
  const { root, sets } = open()
  fs.mkdirSync(join(root, hash, 'key'), { recursive: true })
  expect(await sets.read(hash)).toEqual(new Map())
  await sets.write(hash, values)
  const modes = ['', hash, `${hash}/key`].map((path) => fs.statSync(join(root, path)).mode & 0o777)
  expect([await sets.list(), await sets.read(hash), modes]).toEqual([[hash], values, [0o700, 0o755, 0o444]])
  await sets.remove(hash)
  expect(fs.readdirSync(root)).toEqual([])
})

it('writes nothing to a disk', async () => {
  const { root, sets } = open('/var/tmp')
  await expect(sets.write(hash, values)).rejects.toThrow('is not on ramfs or tmpfs')
  expect(fs.readdirSync(root)).toEqual([])
})

it('follows no link, and no name that leaves the set', async () => {
  const { top, root, sets } = open()
  await expect(sets.write(hash, new Map([['../key', Buffer.of(1)]]))).rejects.toThrow('cannot be the name')
  fs.symlinkSync(root, join(top, 'link'))
  await expect(createSecretSetDirectory(join(top, 'link')).write(hash, values)).rejects.toThrow('is a link')
})

it('closes a directory that other users could enter', async () => {
  const { root, sets } = open()
  fs.mkdirSync(root)
  fs.chmodSync(root, 0o755)
  await sets.write(hash, values)
  expect(fs.statSync(root).mode & 0o777).toBe(0o700)
})
