import { once } from 'node:events'
import { createServer, request } from 'node:https'
import { text } from 'node:stream/consumers'
import { checkAccess } from '@cluster/auth'
import { createAuthority, issueClientCertificate, issueServerCertificate, readPeer } from '@cluster/pki'

const authority = await createAuthority({ subject: 'example root' })
const web = await issueServerCertificate(authority, { names: ['localhost', '127.0.0.1'] })
const ann = await issueClientCertificate(authority, { subject: 'ann', role: 'reader' })

const roles = { reader: { read: ['/*'] }, writer: { read: ['/*'], write: ['/notes/*'] } }
const server = createServer(web, (incoming, response) => {
  const peer = readPeer(incoming.socket)
  const action = incoming.method === 'GET' ? 'read' : 'write'
  const { allowed, reason } = checkAccess(roles, { role: peer?.role, action, key: incoming.url ?? '/' })
  response.writeHead(allowed ? 200 : 403).end(`${peer?.name}: ${reason}`)
})
const port = Number(process.env['PORT'] ?? 8443)
await once(server.listen(port, '127.0.0.1'), 'listening')

for (const method of ['GET', 'PUT']) {
  const [response] = await once(request(`https://127.0.0.1:${port}/notes/1`, { ...ann, method }).end(), 'response')
  console.log(method, response.statusCode, await text(response))
}
server.close()
