import { isKvError, openStore } from '@cluster/kv-server'

// Three members in one program. Usually each has a machine of its own.
const port = Number(process.env['PORT'] ?? 7380)
const members = { a: `http://127.0.0.1:${port}`, b: `http://127.0.0.1:${port + 1}`, c: `http://127.0.0.1:${port + 2}` }
const a = await openStore({ dir: 'store-a', id: 'a', members })
const b = await openStore({ dir: 'store-b', id: 'b', members })
const c = await openStore({ dir: 'store-c', id: 'c', members })

await a.put('/settings/port', '8080')
console.log('b reads:', (await b.get('/settings/port'))?.value)

await a.close()
await b.put('/settings/port', '9090')
console.log('without a, c reads:', (await c.get('/settings/port'))?.value)

await b.close()
try {
  await c.get('/settings/port')
} catch (error) {
  if (!isKvError(error)) throw error
  console.log('without a majority:', error.code)
}
console.log('a local read:', (await c.local.get('/settings/port'))?.value)
await c.close()
