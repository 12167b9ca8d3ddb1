/** Sends requests to the real `/v2/members` handler of a member, without HTTP. */
import { createMembersHandler, type Replica } from '@cluster/kv-server/internal'
import { violated } from '@cluster/testing/internal/sim'

export type MembersRequest = {
  readonly method: 'POST' | 'PUT' | 'DELETE'
  /** The part after `/v2/members`. */
  readonly path?: string
  readonly query?: string
  readonly peerUrl?: string
}

export function requestMembers(
  replica: Replica,
  { method, path = '', query = '', peerUrl }: MembersRequest,
  onResponse: (status: number, body: string) => void,
): void {
  const handle = createMembersHandler({
    replica,
    authorizer: { isEnabled: false, check: (_, __, decide) => decide('allowed'), holdRights: () => () => true },
  })
  const target = `/v2/members${path}`
  const exchange: Parameters<typeof handle>[0] = {
    method,
    target,
    header: (name) => (name === 'content-type' ? 'application/json' : undefined),
    headers: () => [],
    body: Buffer.from(peerUrl === undefined ? '' : JSON.stringify({ peerURLs: [peerUrl] })),
    isBodyCut: false,
    isGone: false,
    peer: { kind: 'tcp', address: '127.0.0.1', port: 1 },
    respond: (status, _head, body) => onResponse(status, String(body)),
    stream: () => violated('the members API answers at once', `${method} ${target} opens a stream`),
    onGone: () => undefined,
  }
  handle(exchange, target, query)
}
