import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createElection } from '@cluster/kv'
import { openStore } from '@cluster/kv-server'

// A replicated store of three members. Usually each is a process on a machine of its own, with a fixed port.
const ids = ['a', 'b', 'c']
const members = Object.fromEntries(await Promise.all(ids.map(async (id) => [id, await freeUrl()] as const)))
const folder = await mkdtemp(join(tmpdir(), 'leader-election-'))
const stores = await Promise.all(ids.map((id) => openStore({ dir: join(folder, id), id, members })))

// Each member has a candidate, which talks only to its own member.
const tokens: number[] = []
await Promise.all(
  stores.map(async (store) => {
    const name = store.status.memberId
    const election = createElection(store, '/example/leader', { ttlSeconds: 10 })
    await using leadership = await election.campaign(name) // Resigns at the end of the block.
    const { signal, token } = leadership
    tokens.push(token)
    const seen = await Promise.all(stores.map((other) => createElection(other, '/example/leader').leader()))
    console.log(
      `${name}: I lead, with token ${token}; the members say ${seen.map((leader) => leader?.value).join(', ')}`,
    )
    // The work. Check the signal before each step, and send the token with each write.
    for (let step = 0; step < 3 && !signal.aborted; step++) await setTimeout(100)
  }),
)

await Promise.all(stores.map((store) => store.close()))
await rm(folder, { recursive: true })
assert.deepEqual(
  tokens,
  [...new Set(tokens)].sort((a, b) => a - b),
)

async function freeUrl() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  await once(server.close(), 'close')
  return `http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
}
