import { createElection, withLock } from '@cluster/kv'
import { createModelKv } from '@cluster/testing'

// Or connectEtcd of @cluster/kv-client, or openStore of @cluster/kv-server.
const kv = createModelKv()

const backUp = (name = '') =>
  withLock(kv, '/locks/backup', { ttlSeconds: 10 }, async ({ signal, token }) => {
    signal.throwIfAborted() // Before each step that needs the lock.
    console.log(`${name} makes a backup, with token ${token}`)
  })
await Promise.all([backUp('a'), backUp('b')])

const election = createElection(kv, '/services/web/leader')
const leadership = await election.campaign('10.0.0.7:8080') // Has a signal and a token, too.
for await (const update of election.observe()) {
  console.log(update.kind === 'leader' ? `${update.value} leads` : update.kind)
  if (update.kind !== 'leader') break
  await leadership.close()
}
await kv.close()
