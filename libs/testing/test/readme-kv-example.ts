import { createManualClock, createModelKv } from '@cluster/testing'

const clock = createManualClock()
const kv = createModelKv({ clock })
await kv.put('/session', 'ann', { ttlSeconds: 10 })
await clock.advance(11_000)
console.log((await kv.get('/session')) === undefined ? 'expired' : 'still there')
await kv.close()
