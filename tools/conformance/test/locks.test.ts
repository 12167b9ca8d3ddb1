import { it } from 'vitest'
import { contendForLock } from './lock-contention.ts'
import { kvd } from './v3-store.ts'

it(
  'on three members of kvd by v2, no two contenders hold the lock together, and tokens only rise',
  { timeout: 900_000 },
  () => contendForLock(kvd, 'v2'),
)
