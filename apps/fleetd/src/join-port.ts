/** Where machines join the cluster (`join_listen`): they show a token, and get a certificate. Nothing else is to be had there. */
import type { AuditEntry } from '@cluster/fleet'
import { type Handler, jsonResponse, readJson, textResponse } from '@cluster/http'
import type { ClusterAuthority } from '@cluster/pki'
import { describeError, isClusterError } from '@cluster/prelude'

export type JoinPortOptions = {
  readonly authority: ClusterAuthority
  /** The authorities and the revocation lists that hold now. */
  readonly readTrusted: () => Promise<{ readonly authorities: string; readonly revoked: string }>
  /** The store of the cluster, as URLs. */
  readonly store: readonly string[]
  readonly lifetimeMs: number
  readonly audit: ((entry: AuditEntry) => void) | undefined
}

export const createJoinPort =
  ({ authority, readTrusted, store, lifetimeMs, audit }: JoinPortOptions): Handler =>
  async ({ method, path, peer, body }) => {
    if (method !== 'POST' || path !== '/join' || peer.kind !== 'tcp')
      return textResponse(404, 'machines join here, by "fleetctl cluster join"')
    const { machine = '', secret = '', request = '' } = fieldsOf(await readJson(body, { sizeBytesMax: 16 * 1024 }))
    if (!/^[0-9a-f]{32}$/.test(machine)) return textResponse(400, 'the ID of a machine has 32 hex digits')
    // What the others will dial. A machine cannot claim an address that it does not have.
    const address = peer.address.replace(/^::ffff:/, '')
    const told = (user: string, status: number, rule: string): void =>
      audit?.({ user, address, method, path, status, rule })
    try {
      const certificate = await authority.admit({ secret, request, machine, names: [address], lifetimeMs })
      const trusted = await readTrusted()
      told(`machine ${machine}`, 200, 'a token')
      return jsonResponse(200, { certificate: certificate.pem, ...trusted, address, store })
    } catch (error) {
      if (!isClusterError(error) || !error.code.startsWith('pki/')) throw error
      const [why = '', ...more] = describeError(error)
      told('stranger', 403, why)
      return textResponse(403, [why, ...more].join('\n'))
    }
  }

type Asked = Partial<Record<'machine' | 'secret' | 'request', string>>

const fieldsOf = (value: unknown): Asked =>
  typeof value !== 'object' || value === null
    ? {}
    : Object.fromEntries(Object.entries(value).filter(([, field]) => typeof field === 'string'))
