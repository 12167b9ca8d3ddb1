import { it } from 'vitest'
import { contendForLock } from './lock-contention.ts'

it(
  'on three members of etcd by v3, no two contenders hold the lock together, and tokens only rise',
  { timeout: 900_000 },
  () => contendForLock(['etcd'], 'v3'),
)
