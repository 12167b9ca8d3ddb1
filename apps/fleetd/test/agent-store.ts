/** The store with fleetd's rules for agents, over TLS, and real clients of both APIs. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sharedPrefixPermissions } from '@cluster/auth/internal'
import { agentRights } from '@cluster/fleet'
import { connectEtcd } from '@cluster/kv-client'
import { openMemberStore } from '@cluster/kv-server/internal'
import { createAuthority, createKey, issueCertificate, tlsOptionsOf } from '@cluster/pki'
import { systemClock } from '@cluster/prelude'
import { testMachineId } from '@cluster/testing/internal'
import { createAgentAuthorizer } from '@cluster/trust'

export const [fleet, overlay] = ['/_coreos.com/fleet', '/coreos.com/network']
export const [memberId, agentId, agentAddress] = [testMachineId(0), testMachineId(1), '10.78.0.2']

export async function openAgentStore() {
  const authority = await createAuthority({ subject: 'test' })
  const credentials = async (profile: 'member' | 'agent', subject: string, address: string) => {
    const privateKey = await createKey()
    const certificate = await issueCertificate(authority, { profile, subject, names: [address], key: privateKey })
    const { key, cert, ca } = tlsOptionsOf(authority, certificate, privateKey)
    return { key, cert, ca }
  }
  const tls = {
    member: await credentials('member', memberId, '127.0.0.1'),
    agent: await credentials('agent', agentId, agentAddress),
  }
  const refusals: string[] = []
  const agents = createAgentAuthorizer({
    rights: [...agentRights, ...sharedPrefixPermissions(['/services'])],
    fleetPrefix: fleet,
    overlayPrefix: overlay,
    clock: systemClock,
    audit: ({ path }) => refusals.push(path),
  })
  const dir = mkdtempSync(join(tmpdir(), 'agent-store-'))
  const serve = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const
  const store = await openMemberStore({ dir, serve, tls: tls.member, gate: agents.gate, threads: 'none' })
  const closing = new AbortController()
  const tracking = agents.trackUsage(store, closing.signal)
  const clients: AsyncDisposable[] = []
  return {
    url: store.url,
    tls,
    refusals,
    logIndex: () => store.dump().index,
    connect(role: keyof typeof tls, api: 'v2' | 'v3' = 'v2') {
      const kv = connectEtcd({ endpoints: [`${api}+${store.url}`], tls: tls[role], requestTimeoutMs: 20_000 })
      clients.push(kv)
      return kv
    },
    async [Symbol.asyncDispose]() {
      closing.abort()
      await Promise.all([tracking, ...clients.map((client) => client[Symbol.asyncDispose]())])
      await store.close(0)
      rmSync(dir, { recursive: true })
    },
  }
}
