import { openStore } from '@cluster/kv-server'

const store = await openStore({ dir: 'my-store' }) // One member, and no port.

// Values are strings. A write with a condition returns { ok: true, value: revision } or { ok: false, error }.
await store.put('/jobs/1', 'new', { onlyIf: { kind: 'absent' } })
const job = await store.get('/jobs/1') // { key, value, revision }, or undefined.
if (job === undefined) throw new Error('the job is gone')
for (const worker of ['ann', 'bob']) {
  const taken = await store.put('/jobs/1', worker, { onlyIf: { kind: 'revision', revision: job.revision } })
  console.log(worker, taken.ok ? 'has the job' : `lost it to ${taken.error.found?.value}`)
}

// List a directory, then watch it from that revision, so that no change is missed.
const { entries, revision } = await store.range('/jobs')
console.log(entries.map(({ key, value }) => `${key}=${value}`).join())
await store.put('/jobs/2', 'new', { ttlSeconds: 60 })
for await (const events of store.watch('/jobs', revision)) {
  for (const event of events) console.log(event.key, event.type === 'put' ? event.value : 'was deleted')
  break
}
await store.delete('/jobs/1')
await store.deletePrefix('/jobs')
await store.close()
