/** Counts the writes of a global unit's update, one machine at a time, on whole daemons in virtual time. */
import { createKeyspace, createRegistry } from '@cluster/fleet'
import { assert } from '@cluster/prelude/internal'
import { type Application, commitProposal, type Revision } from '@cluster/rollout'
import { encodeRevision, sha256Hex } from '@cluster/rollout/internal'
import { memberCount } from '../scale/machines.ts'
import { openVirtualTestbed } from '../scale/sites.ts'

const giveUpMs = 3_600_000

/** All writes of all machines, events included, except the heartbeats and the lease that an idle cluster writes too. */
export async function countGlobalUpdate(machines: number): Promise<{ writes: number; bytes: number }> {
  await using site = openVirtualTestbed()
  const keyspace = createKeyspace()
  const { keys } = createRegistry(site.kv, keyspace).api
  await site.startMembers('boot', undefined)
  const agents = { first: memberCount, count: machines - memberCount, config: { isAgent: true } }
  await site.bootAgents({ ...agents, bootId: 'boot', withinMs: 1000 })
  await site.pass(7000)

  async function apply(version: number): Promise<void> {
    const text = `[Service]\nExecStart=/bin/edge ${version}\n[X-Fleet]\nGlobal=true\nMaxUnavailable=1\nMinReadySec=0\n`
    const revision: Revision = {
      groups: [{ name: 'edge.service', text, targetState: 'launched', source: '' }],
      sources: [],
    }
    const bytes = encodeRevision(revision)
    const [key, sha256] = [keys.application('edge'), sha256Hex(bytes)]
    await keys.blob(sha256).put(bytes)
    let application: Application | undefined = commitProposal(
      await key.get(),
      { revision, scale: {}, cause: { kind: 'apply' } },
      { sha256, atMs: 0, user: 'bench' },
    )
    await key.put(application)
    for (
      const endMs = site.nowMs() + giveUpMs;
      application?.state === 'rolling' && site.nowMs() < endMs;
      application = await key.get()
    ) {
      await site.pass(100)
    }
    assert(application?.state === 'done', `the update ends, but is ${application?.state}`)
    // The agents report the end of each start a moment later.
    await site.pass(3000)
  }

  await apply(1)
  const total = { writes: 0, bytes: 0 }
  const done = new AbortController()
  const { revision } = await site.kv.range(keyspace.machines)
  const count = async (): Promise<void> => {
    for await (const events of site.kv.watch('/', revision, done.signal)) {
      for (const event of events.filter(({ key }) => key !== keyspace.engineLease)) {
        total.writes += 1
        total.bytes += event.type === 'put' ? event.value.length : 0
      }
    }
  }
  const counting = count()
  await apply(2)
  done.abort()
  await counting
  return total
}
