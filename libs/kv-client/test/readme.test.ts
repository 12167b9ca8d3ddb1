import { readFile } from 'node:fs/promises'
import { etcdSkipReason, startEtcd } from '@cluster/testing/support/etcd'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { expect, it, vi } from 'vitest'

const read = (name: string): Promise<string> => readFile(new URL(name, import.meta.url), 'utf8')

it('the README shows the example', async () => {
  expect(await read('../README.md')).toContain(`\`\`\`ts\n${await read('readme-example.ts')}\`\`\``)
})

const reason = etcdSkipReason()
if (reason !== undefined) console.warn(`left out: the example of the README, ${reason}`)

it.skipIf(reason !== undefined)('the example runs and prints what the README says', async () => {
  const etcd = await startEtcd()
  vi.stubEnv('ETCD', etcd.url)
  try {
    await expectReadmeExample(import.meta.url)
  } finally {
    vi.unstubAllEnvs()
    await etcd.close()
  }
})
