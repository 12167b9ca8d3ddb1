/** How long after `kill -9` of the leader does the cluster take a write? */
import { setTimeout as delay } from 'node:timers/promises'
import { type BenchServer, probeKey } from './peer.ts'

const everyMs = 20
const giveUpMs = 60_000

/**
 * etcd never answers a write that it forwarded to the dead leader. So this keeps starting new writes, and times the
 * first success.
 */
export async function measureFailoverMs({ name, pid, followerUrls }: BenchServer): Promise<number> {
  const writes: AbortController[] = []
  let foundMs: number | undefined
  // etcd shortens the first election timeout after its start.
  await delay(2000)
  process.kill(pid, 'SIGKILL')
  const startMs = performance.now()
  const note = ({ ok }: Response): void => {
    if (ok) foundMs ??= performance.now() - startMs
  }
  while (foundMs === undefined && performance.now() - startMs < giveUpMs) {
    const write = new AbortController()
    const url = followerUrls[writes.push(write) % followerUrls.length]
    fetch(`${url}/v2/keys${probeKey}`, { method: 'PUT', signal: write.signal }).then(note, () => undefined)
    await delay(everyMs)
  }
  for (const write of writes) write.abort()
  if (foundMs === undefined) throw new Error(`${name} takes no write ${giveUpMs / 1000} s after its leader was killed`)
  return foundMs
}
