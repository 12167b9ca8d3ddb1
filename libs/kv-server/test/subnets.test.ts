/** `acquireSubnet` on a real store. The tests beside it use the model, because a pure library may not import this one. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectEtcd3 } from '@cluster/kv-client/internal'
import { openStore } from '@cluster/kv-server'
import { acquireSubnet, isSubnetError } from '@cluster/subnet'
import { expect, it, onTestFinished } from 'vitest'

it.each(['embedded', 'v3'])(
  'concurrent %s callers get different subnets, and the same after a restart',
  async (way) => {
    const dir = await mkdtemp(join(tmpdir(), 'subnets-'))
    onTestFinished(() => rm(dir, { recursive: true }))
    async function startAll(): Promise<readonly unknown[]> {
      await using store = await openStore({ dir, serve: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
      await using client = await connectEtcd3({ endpoints: [store.url ?? ''] })
      const calls = Array.from({ length: 20 }, async (_, at) => {
        const options = { network: '10.5.0.0/20', publicIp: `192.0.2.${at + 1}` }
        await using lease = await acquireSubnet(way === 'v3' ? client : store, options)
        return lease.subnet
      })
      return await Promise.all(calls.map((call) => call.catch((error) => (isSubnetError(error) ? error.code : error))))
    }
    const first = await startAll()
    expect(first.filter((result) => result === 'subnet/out-of-subnets')).toHaveLength(4)
    expect(new Set(first).size).toBe(17)
    expect(await startAll()).toEqual(first)
  },
)
