import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:https'
import { text } from 'node:stream/consumers'
import { checkAccess } from '@cluster/auth'
import {
  check,
  createAuthority,
  createRevocationList,
  issueClientCertificate,
  issueServerCertificate,
  type MutualTlsOptions,
  readPeer,
} from '@cluster/pki'

const authority = await createAuthority({ subject: 'example root' })
const web = await issueServerCertificate(authority, { names: ['127.0.0.1'] })
const ann = await issueClientCertificate(authority, { subject: 'ann', role: 'reader' })
const bob = await issueClientCertificate(authority, { subject: 'bob', role: 'writer' })

const roles = { reader: { read: ['/*'] }, writer: { read: ['/*'], write: ['/notes/*'] } }
let list = await createRevocationList(authority)

const server = createServer(web, (incoming, response) => {
  const peer = readPeer(incoming.socket)
  if (!peer) return void response.writeHead(401).end('no client certificate')
  // TLS admits only clients of the authority. Checking each request also refuses one that was revoked since it connected.
  const findings = check(peer.certificate, { authorities: [authority.certificate], revocationLists: [list] })
  const refusal = findings.find(({ severity }) => severity === 'error')
  if (refusal) return void response.writeHead(401).end(`${peer.name} is refused: ${refusal.kind}`)
  const action = incoming.method === 'GET' ? 'read' : 'write'
  const { allowed, reason } = checkAccess(roles, { role: peer.role, action, key: incoming.url ?? '/' })
  response.writeHead(allowed ? 200 : 403).end(`${peer.name}: ${reason}`)
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const address = server.address()
assert(typeof address === 'object' && address !== null)
const url = `https://127.0.0.1:${address.port}/notes/1`

async function ask(client: MutualTlsOptions, method: string) {
  const [response] = await once(request(url, { ...client, method, agent: false }).end(), 'response')
  console.log(await text(response))
  return response.statusCode
}
assert.equal(await ask(ann, 'PUT'), 403)
assert.equal(await ask(bob, 'PUT'), 200)

list = await createRevocationList(authority, { revoked: [bob] })
assert.equal(await ask(ann, 'GET'), 200)
assert.equal(await ask(bob, 'GET'), 401)
server.close()
