/** The process behind client.ts: it sends each request of its parent from its own network namespace. */
import { once } from 'node:events'
import { get } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import dnsPacket, { type Packet } from 'dns-packet'
import type { ClientRequest, HttpAnswer } from './client.ts'

const timeoutMs = 2000

async function send(request: ClientRequest): Promise<HttpAnswer | Packet> {
  const signal = AbortSignal.timeout(timeoutMs)
  if (request.kind === 'http') {
    const [response] = await once(get({ ...request.endpoint, path: request.path, agent: false, signal }), 'response')
    return { status: response.statusCode, body: await text(response) }
  }
  const socket = connect({ host: request.server, port: 53, signal })
  socket.write(dnsPacket.streamEncode({ type: 'query', questions: [{ type: request.type, name: request.name }] }))
  let received = Buffer.alloc(0)
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk])
    if (received.length >= 2 && received.length >= 2 + received.readUInt16BE()) break
  }
  return dnsPacket.decode(received.subarray(2))
}

const reply = (message: object): void => void (process.connected && process.send?.(message))

process.on('message', ({ id, request }: { id: number; request: ClientRequest }) => {
  send(request).then(
    (answer) => reply({ id, answer }),
    (error) => reply({ id, error: String(error) }),
  )
})
reply({ isReady: true })
