import { openStore } from '@cluster/kv-server'

const store = await openStore({ dir: 'my-store', serve: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
await fetch(`${store.url}/v2/keys/greeting`, { method: 'PUT', body: new URLSearchParams({ value: 'hello' }) })
console.log((await store.get('/greeting'))?.value)
await store.close()
