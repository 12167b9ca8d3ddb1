import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { afterEach, beforeEach, it, vi } from 'vitest'

const home = process.cwd()
let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-server-readme-'))
  process.chdir(folder)
  vi.stubEnv('PORT', String(await threeFreePorts()))
})
afterEach(async () => {
  vi.unstubAllEnvs()
  process.chdir(home)
  await rm(folder, { recursive: true })
})

it.each(['', 'cluster-', 'lock-', 'members-', 'serve-', 'v3-'].map((name) => `readme-${name}example.ts`))(
  '%s runs and prints what the README says',
  { timeout: 120_000 },
  (file) => expectReadmeExample(import.meta.url, file),
)
