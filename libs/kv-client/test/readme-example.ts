import { follow } from '@cluster/kv'
import { connectEtcd } from '@cluster/kv-client'

// Where an etcd or a kvd listens.
const endpoints = [process.env['ETCD'] ?? 'http://127.0.0.1:2379']
const kv = connectEtcd({ endpoints, prefix: '/example', requestTimeoutMs: 5000 })

// Announce a web server for ten seconds, and see what all who follow `/services` know then.
await kv.put('/services/web@1', '10.0.0.7:8080', { ttlSeconds: 10 })
for await (const update of follow(kv, '/services')) {
  if (update.kind !== 'view') continue
  for (const { key, value } of update.entries.values()) console.log(`${key} at ${value}`)
  break
}
await kv.close()
