import { follow, isKvError } from '@cluster/kv'
import { openStore } from '@cluster/kv-server'

const kv = await openStore({ dir: 'my-store' })
await kv.put('/services/web@1', '10.0.0.7:8080', { ttlSeconds: 1 })

// To end the loop from outside, pass { signal } as the third argument.
for await (const update of follow(kv, '/services')) {
  if (update.kind === 'unavailable') {
    console.log('no news from the store:', update.error.code)
    continue
  }
  // entries is a Map by key; changedKeys and expiredKeys are Sets.
  for (const { key, value } of update.entries.values()) console.log(`${key} at ${value}`)
  for (const key of update.expiredKeys) console.log(`${key} has expired`)
  if (update.entries.size === 0) break
}
await kv.close()
await kv.get('/services/web@1').catch((error) => console.log('closed:', isKvError(error) && error.code))
