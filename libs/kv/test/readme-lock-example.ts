import { createElection, KvError, withLock } from '@cluster/kv'
import { openStore } from '@cluster/kv-server'

// Or connectEtcd({ endpoints }) of @cluster/kv-client.
const kv = await openStore({ dir: 'my-store' })

// A lock: one function runs at a time, and withLock returns its result.
const result = await withLock(kv, '/locks/backup', { ttlSeconds: 10 }, async ({ signal, token }) => {
  try {
    await withLock(kv, '/locks/backup', { waitMs: 0 }, () => undefined)
  } catch (error) {
    if (!(error instanceof KvError)) throw error
    console.log('a second try:', error.code)
  }
  signal.throwIfAborted() // Before each step that needs the lock.
  return `a backup with token ${token}`
})
console.log(result)

// An election: campaign waits until this candidate leads.
const election = createElection(kv, '/services/web/leader', { ttlSeconds: 10 })
const leadership = await election.campaign('10.0.0.7:8080') // Has a signal and a token, too.
console.log('the leader is', (await election.leader())?.value)
for await (const update of election.observe()) {
  // update.kind is 'leader', 'no-leader' or 'unavailable'.
  console.log(update.kind === 'leader' ? `${update.value} leads` : update.kind)
  if (update.kind !== 'leader') break
  await leadership.close()
}
await kv.close()
