import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { check, readKey } from '@cluster/pki'
import { createModelKv } from '@cluster/testing'
import {
  createClusterAuthority,
  createFileCredentialStorage,
  createMachineCsr,
  foundCluster,
  readJoinToken,
  resolveTrustDirectoryPaths,
} from '@cluster/trust'

// The first member makes the CA, and keeps it encrypted for its own key.
const directory = await mkdtemp(join(tmpdir(), 'trust-'))
const files = resolveTrustDirectoryPaths(join(directory, 'first'))
await foundCluster(files, { machine: 'first', address: '10.0.0.11', nowMs: Date.now() })
const storage = createFileCredentialStorage(files)

// Any Kv will do, such as an etcd through @cluster/kv-client.
const store = { kv: createModelKv(), prefix: '/demo-trust' }
const machineKey = await readKey(await storage.read('key'))
const authority = createClusterAuthority({
  ...store,
  storage,
  machineKey,
  lifetimeMs: 86_400_000,
  clock: { nowMs: Date.now },
})
const token = await authority.createToken({ url: 'https://10.0.0.11:2381', lifetimeMs: 60_000, usesMax: 1 })

// A new machine creates its key. Over the network, joinCluster and createJoinHandler carry its request.
const { request } = await createMachineCsr('web-1', resolveTrustDirectoryPaths(join(directory, 'web-1')))
const { secret } = readJoinToken(token.text)
const { role, certificate, authorities } = await authority.admit({
  secret,
  request,
  machine: 'web-1',
  address: '10.0.0.14',
})
console.log(role)

await authority.revoke('web-1', 'nothing')
console.log(check(certificate, { authorities, revocationLists: await authority.revocationLists() })[0]?.kind)
await rm(directory, { recursive: true })
