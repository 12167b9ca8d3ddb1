import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { afterEach, beforeEach, it, vi } from 'vitest'

const home = process.cwd()
let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'replica-readme-'))
  process.chdir(folder)
})
afterEach(async () => {
  process.chdir(home)
  await rm(folder, { recursive: true })
})

it('the example runs and prints what the README says', async () => {
  vi.stubEnv('PORT', String(await threeFreePorts()))
  await expectReadmeExample(import.meta.url)
})
