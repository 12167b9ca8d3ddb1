import { createElection, withLock } from '@cluster/kv'
import { openStore } from '@cluster/kv-server'

const store = await openStore({ dir: 'my-store' })
await withLock(store, '/locks/backup', { ttlSeconds: 10 }, async ({ signal }) => {
  console.log('held:', !signal.aborted)
})

const election = createElection(store, '/web/leader', { ttlSeconds: 10 })
const leadership = await election.campaign('a') // Waits. It lasts until leadership.signal fires.
console.log('leader:', (await election.leader())?.value)
await leadership.close()
await store.close()
