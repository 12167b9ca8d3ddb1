/** The join endpoint: a machine presents a token and gets a certificate. */

import { type Handler, jsonResponse, readJson, textResponse } from '@cluster/http'
import { describeError, isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import type { TrustAuditEntry } from './audit.ts'
import type { ClusterAuthority } from './cluster-authority.ts'
import { type JoinResponse, joinPath, joinRequestSchema } from './join-protocol.ts'
import type { MachineCredentialStorage } from './storage.ts'

export type JoinHandlerOptions = {
  readonly authority: ClusterAuthority
  /** The credentials of this machine. New machines get its CAs and CRLs. */
  readonly storage: Pick<MachineCredentialStorage, 'read'>
  /** The client URLs of the store. */
  readonly store: readonly [string, ...string[]]
  /** The lifetime of new certificates. */
  readonly lifetimeMs: number
  readonly audit?: ((entry: TrustAuditEntry) => void) | undefined
}

/** The HTTP handler for `POST /join`. Serve it over TLS without client authentication, with the CA in the server's chain. */
export const createJoinHandler =
  ({ authority, storage, store, lifetimeMs, audit }: JoinHandlerOptions): Handler =>
  async ({ method, path, peer, body }) => {
    if (method !== 'POST' || path !== joinPath || peer.kind !== 'tcp')
      return textResponse(404, 'machines join here, by "fleetctl cluster join"')
    const parsed = v.safeParse(joinRequestSchema, await readJson(body, { sizeBytesMax: 16 * 1024 }))
    if (!parsed.success) return textResponse(400, 'the ID of a machine has 32 hex digits')
    // The certificate is for the source address of the connection, so a machine cannot claim another machine's address.
    const address = peer.address.replace(/^::ffff:/, '')
    const record = (user: string, status: number, rule: string): void =>
      audit?.({ user, address, method, path, status, rule })
    try {
      const { pem } = await authority.admit({ ...parsed.output, names: [address], lifetimeMs })
      const [authorities, revoked] = [await storage.read('authorities'), await storage.read('revoked')]
      record(`machine ${parsed.output.machine}`, 200, 'a token')
      const response: JoinResponse = { certificate: pem, authorities, revoked, address, store: [...store] }
      return jsonResponse(200, response)
    } catch (error) {
      if (!isClusterError(error) || !error.code.startsWith('pki/')) throw error
      const lines = describeError(error)
      record('stranger', 403, lines[0] ?? '')
      return textResponse(403, lines.join('\n'))
    }
  }
