import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { afterEach, beforeEach, it } from 'vitest'

const home = process.cwd()
let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-readme-'))
  process.chdir(folder)
})
afterEach(async () => {
  process.chdir(home)
  await rm(folder, { recursive: true })
})

it.each(['readme-example.ts', 'readme-lock-example.ts'])('%s runs and prints what the README says', (file) =>
  expectReadmeExample(import.meta.url, file),
)
