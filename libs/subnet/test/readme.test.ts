import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, onTestFinished } from 'vitest'

it.each(['readme-acquire-example.ts', 'readme-loss-example.ts', 'readme-example.ts', 'readme-store-example.ts'])(
  '%s runs and prints what the README says',
  async (file) => {
    const [home, folder] = [process.cwd(), await mkdtemp(join(tmpdir(), 'subnet-readme-'))]
    process.chdir(folder)
    onTestFinished(async () => {
      process.chdir(home)
      await rm(folder, { recursive: true })
    })
    await expectReadmeExample(import.meta.url, file)
  },
)
