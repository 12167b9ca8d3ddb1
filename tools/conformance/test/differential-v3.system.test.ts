/** A short run of `npm run conformance -- differential-v3`. */
import { etcdVersion } from '@cluster/testing/support/etcd'
import { describe, expect, it } from 'vitest'
import { compareWithEtcdV3 } from '../src/differential/command.ts'
import { kvd } from './v3-store.ts'

const options = { seed: 11, say: (): void => undefined }

describe.skipIf(!etcdVersion().startsWith('3.5.'))(
  'kvd beside etcd 3.5 (run with node tools/bootstrap/etcd35.mjs)',
  { timeout: 900_000 },
  () => {
    it('gives the same answers and events for random v3 requests', async () => {
      const { differences } = await compareWithEtcdV3({ ...options, command: kvd, requests: 5000 })
      expect(differences).toEqual([])
    })

    it('is found to differ when it has another limit for transactions', async () => {
      const { differences } = await compareWithEtcdV3({
        ...options,
        command: [...kvd, '--max-txn-ops', '3'],
        requests: 1,
      })
      expect(differences).toEqual([expect.stringContaining('too many operations in txn request')])
    })
  },
)
