import { connectEtcd, isKvClientError, isKvError } from '@cluster/kv-client'

// Where an etcd or a kvd listens. The prefix is put before every key.
const endpoints = [process.env['ETCD'] ?? 'http://127.0.0.1:2379']
const kv = connectEtcd({ endpoints, prefix: '/example', requestTimeoutMs: 5000 })
try {
  // Announce a web server for ten seconds, unless another one has the name.
  const written = await kv.put('/services/web@1', '10.0.0.7:8080', { ttlSeconds: 10, onlyIf: { kind: 'absent' } })
  console.log('written:', written.ok, '- read:', (await kv.get('/services/web@1'))?.value)

  // List a directory, then watch it from that revision, so that no change is missed.
  const { entries, revision } = await kv.range('/services')
  for (const { key } of entries) await kv.delete(key)
  for await (const events of kv.watch('/services', revision, AbortSignal.timeout(60_000))) {
    for (const event of events) console.log(event.type, event.key)
    break
  }
} catch (error) {
  if (!isKvError(error) && !isKvClientError(error)) throw error
  console.log(error.code, error.hint)
} finally {
  await kv.close()
}
