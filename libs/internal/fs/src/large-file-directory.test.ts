import { createHash, randomBytes } from 'node:crypto'
import { mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createFileSetDirectory } from './file-set-directory.ts'
import { createLargeFileDirectory } from './large-file-directory.ts'
import { createPacedWriter } from './paced-writer.ts'

const content = Buffer.alloc(700_000, 'abcdefg')
const sha256 = createHash('sha256').update(content).digest('hex')

async function openDirectory() {
  const top = await mkdtemp(join(tmpdir(), 'large-files-'))
  onTestFinished(() => rm(top, { recursive: true }))
  const root = join(top, 'large')
  const files = createLargeFileDirectory(root)
  async function store(bytes: Buffer): Promise<boolean> {
    const writer = await files.create()
    for (let at = 0; at < bytes.length; at += 300_001) await writer.append(bytes.subarray(at, at + 300_001))
    return await writer.commit(sha256).finally(writer.discard)
  }
  return { top, root, files, store }
}

it('a file gets its name only if it has that hash, and any range of it can be read', async () => {
  const { root, files, store } = await openDirectory()
  expect([await store(content.subarray(1)), await readdir(root)]).toEqual([false, []])
  expect([await store(content), await files.list(), await files.verify(sha256)]).toEqual([true, [sha256], 700_000])
  const chunks: Buffer[] = []
  for await (const chunk of files.read(sha256, 5, 600_000, 256_000)) chunks.push(Buffer.from(chunk))
  expect(Buffer.concat(chunks).equals(content.subarray(5, 600_005))).toBe(true)
})

it('a file that is appended faster than it is written keeps its content', async () => {
  const { root, files } = await openDirectory()
  const bytes = randomBytes(4_000_000)
  const name = createHash('sha256').update(bytes).digest('hex')
  const writer = await files.create()
  await writer.append(bytes)
  await writer.commit(name).finally(writer.discard)
  expect((await readFile(join(root, name))).equals(bytes)).toBe(true)
})

it('a damaged file counts as missing, and is deleted', async () => {
  const { root, store } = await openDirectory()
  await store(content)
  await writeFile(join(root, sha256), 'x', { flag: 'r+' })
  expect([await createLargeFileDirectory(root).verify(sha256), await readdir(root)]).toEqual([undefined, []])
})

it('the partial files of an earlier process are deleted, but not those of this one', async () => {
  const { root, files } = await openDirectory()
  const writer = await files.create()
  expect([await files.list(), (await readdir(root)).length]).toEqual([[], 1])
  await createLargeFileDirectory(root).list()
  expect(await readdir(root)).toEqual([])
  await writer.discard()
})

it('a program that writes to a large file of its file set changes no other copy, and that file outlives the set', async () => {
  const { top, files, store } = await openDirectory()
  await store(content)
  const sets = createFileSetDirectory(join(top, 'sets'))
  const [one, two] = ['1'.repeat(64), '2'.repeat(64)] as const
  const streamed = { sha256, sizeBytes: content.length, read: () => files.read(sha256, 0, content.length) }
  for (const set of [one, two]) await sets.write(set, [{ path: 'server', content: streamed }])
  await writeFile(join(top, 'sets', one, 'server'), 'x', { flag: 'r+' })
  for (const path of [join(top, 'sets', two, 'server'), join(top, 'large', sha256)])
    expect((await readFile(path)).equals(content)).toBe(true)
  for (const set of [one, two]) await sets.remove(set)
  expect(await readdir(join(top, 'sets'))).toEqual([one])
})

it('a long write is flushed in parts of 8 MiB', async () => {
  const { top } = await openDirectory()
  const file = await open(join(top, 'file'), 'w')
  const flushedAt: number[] = []
  let written = 0
  file.datasync = async () => void flushedAt.push(written)
  const [writer, part] = [createPacedWriter(file), new Uint8Array(2 ** 20)]
  while (written < 17) {
    written++
    await writer.write(part)
    await new Promise(setImmediate)
  }
  await file.close()
  expect(flushedAt).toEqual([8, 16])
})
