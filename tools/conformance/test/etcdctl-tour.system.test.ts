/** Debian's etcdctl against kvd and against Debian's etcd. */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { kvdCommand, soloTimeoutFlags } from '../src/server-process.ts'
import { compareEtcdctlOutput } from '../src/tour.ts'

const command = [...kvdCommand(fileURLToPath(new URL('../../../', import.meta.url))), ...soloTimeoutFlags]
const hasPeers = ['etcd', 'etcdctl'].every((program) =>
  ['/usr/bin', '/usr/local/bin'].some((folder) => existsSync(`${folder}/${program}`)),
)

// Both servers hash many passwords, one after the other: a busy machine takes minutes.
it.skipIf(!hasPeers)('etcdctl prints the same for kvd as for etcd', { timeout: 900_000 }, async () => {
  expect(await compareEtcdctlOutput(command)).toEqual([])
})
