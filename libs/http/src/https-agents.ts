/** Connections of a client over TLS. When its certificates change, new requests go over new connections. */
import { Agent, request } from 'node:https'
import { TLSSocket } from 'node:tls'
import type { Logger } from '@cluster/prelude'
import { chainOf, skipIssuerDetails } from './server-certificates.ts'
import type { ClientTls } from './tls.ts'
import { connectionOptions, TlsContext } from './tls-context.ts'

export type HttpsAgents = {
  readonly current: () => { readonly request: typeof request; readonly agent: Agent }
  readonly close: () => void
}

class HardenedAgent extends Agent {
  override createConnection(...given: Parameters<Agent['createConnection']>): ReturnType<Agent['createConnection']> {
    const socket = super.createConnection(...given)
    if (socket) skipIssuerDetails(socket)
    return socket
  }
}

/** @throws HttpError `http/tls-file` when something in the options cannot be used */
export function openHttpsAgents(options: ClientTls, log: Logger | undefined): HttpsAgents {
  const tls = new TlsContext(options, log)
  // A session that is taken up again is not checked again.
  const openAgent = (): Agent =>
    new HardenedAgent({ keepAlive: true, maxCachedSessions: 0, ...connectionOptions(tls, options) })
  let used = tls.context()
  let agent = openAgent()
  /** What is under way there goes on to its end, unless the server is revoked. */
  let retired: readonly Agent[] = []
  const isRevoked = (socket: TLSSocket): boolean => {
    if (!socket.authorized || socket.destroyed) return false
    const verdict = tls.verifyPeer(chainOf(socket.getPeerCertificate(true)), { purpose: 'server' })
    return verdict.kind === 'refused' && verdict.refusal.kind === 'revoked'
  }
  return {
    current: () => {
      const now = tls.context()
      if (now !== used) {
        used = now
        agent.maxFreeSockets = 0
        for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
        retired = [...retired, agent].filter(({ sockets }) => Object.keys(sockets).length > 0)
        for (const socket of retired.flatMap(({ sockets }) => Object.values(sockets).flat()))
          if (socket instanceof TLSSocket && isRevoked(socket)) socket.destroy()
        agent = openAgent()
      }
      return { request, agent }
    },
    close: () => {
      for (const one of [...retired, agent]) one.destroy()
    },
  }
}
