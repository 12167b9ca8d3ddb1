import { it } from 'vitest'
import { contendForLock } from './lock-contention.ts'

// A leader of etcd that resumes after a pause can revoke a lease that its successor has renewed (etcd issue 15247).
// Both 3.4.23 and 3.5.16 do so, and no client can prevent it. locks.test.ts runs that fault against kvd.
it(
  'on three members of etcd by v3, no two contenders hold the lock together, and tokens only rise',
  { timeout: 900_000 },
  () => contendForLock(['etcd'], 'v3', { pausesOneMember: false }),
)
