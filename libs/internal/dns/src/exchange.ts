/** One question to one server, from a new port and with a new ID, so that a forged response must guess both (RFC 5452). */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { connect } from 'node:net'
import { frame, readFrames } from './framing.ts'
import type { Endpoint } from './host.ts'
import { isResponseTo, type Query, type Transport } from './message.ts'

/** Gives the response with the query's own ID; undefined if the server cannot be reached, or once the signal fires. */
export type Exchange = (
  server: Endpoint,
  query: Query,
  transport: Transport,
  signal: AbortSignal,
) => Promise<Buffer | undefined>

export const exchange: Exchange = async (server, query, transport, signal) => {
  const id = randomInt(0x10000)
  const packet = Buffer.from(query.packet)
  packet.writeUInt16BE(id)
  const send = transport === 'udp' ? overUdp : overTcp
  const response = await send(server, packet, (bytes) => isResponseTo(query, id, bytes), signal).catch(() => undefined)
  response?.writeUInt16BE(query.packet.readUInt16BE())
  return response
}

type Send = (
  server: Endpoint,
  packet: Buffer,
  accepts: (response: Buffer) => boolean,
  signal: AbortSignal,
) => Promise<Buffer | undefined>

const overUdp: Send = async ({ address, port }, packet, accepts, signal) => {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4')
  try {
    return await new Promise((resolve, reject) => {
      signal.addEventListener('abort', reject, { once: true })
      socket.on('error', reject).on('message', (response) => accepts(response) && resolve(response))
      // A connected socket takes packets from this server only, and learns of a closed port at once.
      socket.on('connect', () => socket.send(packet, (error) => error && reject(error))).connect(port, address)
    })
  } finally {
    socket.close()
  }
}

const overTcp: Send = async ({ address, port }, packet, accepts, signal) => {
  const socket = connect({ host: address, port, signal }).on('error', () => undefined)
  try {
    socket.write(frame(packet))
    for await (const response of readFrames(socket)) if (accepts(response)) return response
    return undefined
  } finally {
    socket.destroy()
  }
}
