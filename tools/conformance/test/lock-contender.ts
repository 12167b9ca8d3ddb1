/**
 * One contender of locks.test.ts. It holds the lock until its signal fires or it reads `release`, and prints each
 * moment at which it saw its signal unfired. Arguments: `v2` or `v3`, `lock` or `election`, the TTL, the endpoints.
 */
import { writeSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { createElection, type HeldLock, isKvError, withLock } from '@cluster/kv'
import { connectEtcd2, connectEtcd3 } from '@cluster/kv-client/internal'

const [api, recipe, ttl, ...endpoints] = process.argv.slice(2)
const kv = (api === 'v3' ? connectEtcd3 : connectEtcd2)({ endpoints })
const settings = { ttlSeconds: Number(ttl) }
let current: (HeldLock & { isAskedToRelease?: boolean }) | undefined

function sample(lock: HeldLock): boolean {
  // The time is taken first, so a pause between the two lines cannot make it too late. All processes share this clock.
  const atMs = Number(process.hrtime.bigint()) / 1e6
  if (lock.signal.aborted) return false
  writeSync(1, `${lock.token} ${atMs}\n`)
  return true
}

async function work({ token, signal }: HeldLock): Promise<void> {
  current = { token, signal }
  while (sample(current) && current.isAskedToRelease !== true) await setTimeout(20)
}

// After a pause, this callback and the timer above both run before the timer of the lock's deadline.
process.stdin.on('end', () => process.exit())
process.stdin.on('data', (line) => {
  if (current !== undefined && sample(current) && String(line).includes('release')) current.isAskedToRelease = true
})
writeSync(1, 'ready\n')

for (;;) {
  if (recipe === 'lock') {
    await withLock(kv, '/locks/contended', settings, work).catch((error: unknown) => {
      if (!isKvError(error) || error.code !== 'kv/lock-lost') throw error
    })
  } else {
    const leadership = await createElection(kv, '/locks/contended', settings).campaign('same')
    await work(leadership)
    await leadership.close()
  }
}
