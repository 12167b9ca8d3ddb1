import { createManualClock, createModelKv } from '@cluster/testing'
import { kvContract } from '@cluster/testing/contracts/kv'

kvContract({
  name: 'the model',
  open: async () => {
    const clock = createManualClock()
    const kv = createModelKv({ clock })
    return { kv, advance: clock.advance, compact: async () => kv.compact(), close: () => kv.close() }
  },
  supports: { found: true, directories: true },
})
