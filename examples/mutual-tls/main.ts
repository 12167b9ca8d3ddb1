import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import {
  check,
  createAuthority,
  createKey,
  createRevocationList,
  issueCertificate,
  readCertificate,
  tlsOptionsOf,
} from '@cluster/pki'

const authority = await createAuthority({ subject: 'example root' })

async function issue(profile: 'server' | 'client', subject: string, names: string[] = []) {
  const key = await createKey()
  return { key, certificate: await issueCertificate(authority, { profile, subject, names, key }) }
}
const web = await issue('server', 'web', ['127.0.0.1'])
const ann = await issue('client', 'ann')
const bob = await issue('client', 'bob')

let list = await createRevocationList(authority)
const server = createServer(tlsOptionsOf(authority, web.certificate, web.key), (request, response) => {
  // TLS admits only clients of the authority. Checking each request also refuses one that was revoked since it connected.
  const client = readCertificate((request.socket as TLSSocket).getPeerCertificate().raw)
  const findings = check(client, { authorities: [authority.certificate], revocationLists: [list] })
  const refusal = findings.find(({ severity }) => severity === 'error')
  if (refusal) response.writeHead(403).end(`${client.subject} is refused: ${refusal.kind}`)
  else response.end(`hello, ${client.subject}`)
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`

async function ask({ certificate, key }: typeof ann) {
  const [response] = await once(get(url, { ...tlsOptionsOf(authority, certificate, key), agent: false }), 'response')
  console.log(await text(response))
  return response.statusCode
}
assert.equal(await ask(bob), 200)

list = await createRevocationList(authority, { revoked: [[bob.certificate.serial, { reason: 'keyCompromise' }]] })
assert.equal(await ask(ann), 200)
assert.equal(await ask(bob), 403)
server.close()
