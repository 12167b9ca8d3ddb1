import { it } from 'vitest'
import { contendForLock } from './lock-contention.ts'
import { kvd } from './v3-store.ts'

// Both clusters run at once, because most of the time passes in outages.
it(
  'on three members of kvd by v2 and by v3, no two contenders hold the lock together, and tokens only rise',
  { timeout: 900_000 },
  () => Promise.all([contendForLock(kvd, 'v2'), contendForLock(kvd, 'v3')]),
)
