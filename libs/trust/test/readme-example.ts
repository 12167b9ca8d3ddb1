import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { check, readCertificateRole } from '@cluster/pki'
import { readJoinToken } from '@cluster/trust'
import { createClusterAuthority, createMachineCsr, resolveTrustDirectoryPaths } from '@cluster/trust/files'

const directory = await mkdtemp(join(tmpdir(), 'trust-'))
const authority = await createClusterAuthority(join(directory, 'authority'))
const token = authority.createToken('https://10.0.0.11:2381', 60_000)

// A new machine creates its key. Over the network, joinCluster and createJoinHandler carry its request.
const { request } = await createMachineCsr('web-1', resolveTrustDirectoryPaths(join(directory, 'web-1')))
const { secret } = readJoinToken(token)
const certificate = await authority.admit({ secret, request, machine: 'web-1', names: [], lifetimeMs: 86_400_000 })
console.log(readCertificateRole(certificate)?.role)

await authority.revoke('web-1')
const revocationLists = await authority.revocationLists()
console.log(check(certificate, { authorities: [authority.certificate], revocationLists })[0]?.kind)
await rm(directory, { recursive: true })
