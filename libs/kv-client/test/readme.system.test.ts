import { startEtcd } from '@cluster/testing/support/etcd'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, vi } from 'vitest'

it('the example runs and prints what the README says', async () => {
  const etcd = await startEtcd()
  vi.stubEnv('ETCD', etcd.url)
  try {
    await expectReadmeExample(import.meta.url)
  } finally {
    vi.unstubAllEnvs()
    await etcd.close()
  }
})
