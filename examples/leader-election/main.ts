import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createElection } from '@cluster/kv'
import { connectEtcd } from '@cluster/kv-client'
import { openStore } from '@cluster/kv-server'

// An etcd or a kvd if ETCD names one, or else a store in this process.
const { ETCD } = process.env
const dir = await mkdtemp(join(tmpdir(), 'leader-election-'))
const kv = ETCD ? connectEtcd({ endpoints: [ETCD] }) : await openStore({ dir })
const election = createElection(kv, '/example/leader', { ttlSeconds: 10 })

async function observe(signal: AbortSignal) {
  for await (const update of election.observe({ signal })) {
    if (update.kind === 'leader') console.log(`observer: ${update.value} leads`)
  }
}

// Usually each candidate is a process of its own.
const tokens: number[] = []
async function lead(name: string) {
  await using leadership = await election.campaign(name) // Resigns at the end of the block.
  const { signal, token } = leadership
  console.log(`${name}: I lead, with token ${token}`)
  tokens.push(token)
  // The work. Check the signal before each step, and send the token with each write.
  for (let step = 0; step < 3 && !signal.aborted; step++) await setTimeout(100)
}

const stop = new AbortController()
const observing = observe(stop.signal)
await Promise.all(['a', 'b', 'c'].map(lead))
stop.abort()
await observing
await kv.close()
await rm(dir, { recursive: true })
assert.deepEqual(
  tokens,
  [...new Set(tokens)].sort((a, b) => a - b),
)
